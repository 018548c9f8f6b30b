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
 *
 * A replica also finds by itself that its state is wrong, if a copy of it has another number of
 * keys than it has counted (db/machine/key_tally.h). No majority confirms that, and all replicas
 * may have the same fault. So it hands its leadership over first, and enters quarantine only while
 * another node leads: the leader of the highest term always stays in service. If it knows of a
 * quarantined peer, it only hands over, so that a third replica can rebuild that one.
 */
#ifndef Q_NODE_RAFT_CHECKSUM_QUARANTINE_H
#define Q_NODE_RAFT_CHECKSUM_QUARANTINE_H

#include "base/list.h"
#include "core/raft/log.h"
#include "node/parts.h"
#include "store/wal/wal.h"

struct key_tally;
struct replica;
struct rebuild_request;

/* What a replica still has to do after a wrong count of keys. */
enum miscount_step { MISCOUNT_NONE, MISCOUNT_HAND_OVER, MISCOUNT_QUARANTINE };

struct quarantine {
    bool is_up;
    raft_index at;    /* Applied index of the state that is not to be trusted; 0 = no fence. */
    wal_lsn ticket;   /* The fence is durable once the log is so up to here. */
    struct list link; /* In groups->fenced, also while `miscount` is set. */
    uint64_t ask_at_ms;
    uint32_t count; /* How often it has gone up since `since_ms`. */
    uint64_t since_ms;
    enum miscount_step miscount;
    uint64_t hand_over_at_ms; /* A wrong count moves the leadership no sooner. */
    raft_index installed;     /* Of the last snapshot: earlier states have been replaced. */
    node_id requester;        /* The quarantined peer that asked last for a snapshot, ... */
    uint64_t requested_at_ms; /* ... and when. */
};

void quarantine_init(struct quarantine *fence);
/* The state differs from the others'. */
void quarantine_raise(struct replica *replica);
/* A `job` has read the state as of `index`, and its tally differs. */
void quarantine_report_miscount(struct replica *replica,
                                raft_index index,
                                const struct key_tally *tally,
                                const char *job);
/* At a start: `at` is what the STATE record says, 0 = nothing. */
void quarantine_recover(struct replica *replica, raft_index at);
/* The state has been replaced. */
void quarantine_lift(struct replica *replica);
/* A crash now would leave the fence up: the state may be taken away. */
bool quarantine_is_durable(const struct replica *replica);
/* Asks the leader for a snapshot, also without a fence. False when there is nobody to ask now. */
bool quarantine_ask_for_snapshot(struct replica *replica);
/* Asks leaders for new states, and acts on wrong counts. */
void quarantine_turn(struct groups *groups);
uint64_t quarantine_deadline(const struct groups *groups);
/* A fenced replica asks this one for its state. */
void quarantine_request_receive(struct replica *replica,
                                node_id from,
                                const struct rebuild_request *request);

#endif
