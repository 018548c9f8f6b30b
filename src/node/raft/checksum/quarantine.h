/* A replica whose state was found to differ from the others': fenced, and rebuilt.
 *
 * DESIGN (docs/internals/checksums.md)
 *
 * Its log is sound, its state is not. While it is fenced it answers no reads, applies nothing and
 * never leads; it goes on to vote and to acknowledge entries, so that the group loses no voter. It
 * asks the leader for a snapshot as of an entry behind its applied index. That replaces the state,
 * and nothing else when the log holds that entry; then it applies what follows.
 *
 * The fence is durable as the index at which the state stood still, in the group's STATE record: a
 * replica is fenced as long as its state has not gone past that index, which only a snapshot makes
 * it do. So nothing needs to be written to lift it, and a crash at any moment leaves either the old
 * state behind its fence or a new one past it.
 */
#ifndef Q_NODE_RAFT_CHECKSUM_QUARANTINE_H
#define Q_NODE_RAFT_CHECKSUM_QUARANTINE_H

#include "base/list.h"
#include "core/raft/log.h"
#include "node/parts.h"
#include "store/wal/wal.h"

struct replica;
struct rebuild_request;

struct quarantine {
    bool is_up;
    raft_index at;    /* Applied index of the state that is not to be trusted; 0 = no fence. */
    wal_lsn ticket;   /* The fence is durable once the log is so up to here. */
    struct list link; /* In groups->fenced. */
    uint64_t ask_at_ms;
    uint32_t count; /* How often it has gone up since `since_ms`. */
    uint64_t since_ms;
};

void quarantine_init(struct quarantine *fence);
/* The state differs from the others'. */
void quarantine_raise(struct replica *replica);
/* At a start: `at` is what the STATE record says, 0 = nothing. */
void quarantine_recover(struct replica *replica, raft_index at);
/* The state has been replaced. */
void quarantine_lift(struct replica *replica);
/* A crash now would leave the fence up: the state may be taken away. */
bool quarantine_is_durable(const struct replica *replica);
/* Asks the leader for a snapshot, also without a fence. False when there is nobody to ask now. */
bool quarantine_ask_for_snapshot(struct replica *replica);
/* Asks leaders for new states. */
void quarantine_turn(struct groups *groups);
uint64_t quarantine_deadline(const struct groups *groups);
/* A fenced replica asks this one for its state. */
void quarantine_request_receive(struct replica *replica,
                                node_id from,
                                const struct rebuild_request *request);

#endif
