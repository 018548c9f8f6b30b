/* The rollback check at startup: a replica asks its peers whether its data directory is an old
 * copy.
 *
 * The directory itself cannot tell (high_water_mark.h). Waiting for all peers would let one dead
 * node block a start, and the first peer to answer may be one that knows nothing.
 *
 * So the replica takes no part in Raft until a majority of the voters, itself included, has
 * answered, and either all have or ROLLBACK_CHECK_GRACE_MS has passed. That costs no availability,
 * because a leader needs a majority too. The caller may end the grace period early when the other
 * peers are not running.
 *
 * An answer carries the peer's high-water mark: the highest term T and index i that earlier
 * processes of this node acknowledged, and their latest start count. It is compared with the term t
 * and last index l that the directory held at startup:
 * - the start count is not below this process's: another copy of the directory has run;
 * - t < T: a term, and perhaps a vote, is forgotten;
 * - t == T and l < i: acknowledged entries are forgotten;
 * - t > T: no conclusion, because the leader of a later term may have replaced the entries.
 *
 * In the first three cases the directory is an old copy, and the node must stop. The replica keeps
 * asking until all peers have answered, and checks late answers too.
 *
 * docs/decisions/0013 lists the rollbacks that this cannot detect. Pure; the caller owns the state.
 */
#ifndef Q_CORE_CLUSTER_BOOT_ROLLBACK_CHECK_H
#define Q_CORE_CLUSTER_BOOT_ROLLBACK_CHECK_H

#include "base/ids.h"
#include "base/limits.h"
#include "core/cluster/boot/high_water_mark.h"

#define ROLLBACK_CHECK_ASK_EVERY_MS      100
#define ROLLBACK_CHECK_ASK_EVERY_DONE_MS 1000 /* For silent peers, once the replica is active. */
/* Twice the longest pause between two attempts to connect (net/peer/peer_link). */
#define ROLLBACK_CHECK_GRACE_MS 1000
/* Room for the old and the new voters during a membership change. */
#define ROLLBACK_CHECK_PEERS_MAX 16

/* What this process found in its directory. */
struct directory_state {
    uint64_t incarnation;
    raft_term term;
    raft_index last_index;
};

enum rollback_check_result {
    ROLLBACK_CHECK_OK,
    ROLLBACK_START_LOST,
    ROLLBACK_TERM_LOST,
    ROLLBACK_ENTRIES_LOST
};

struct rollback_check {
    struct directory_state found;
    node_id peers[ROLLBACK_CHECK_PEERS_MAX]; /* The other voters of the group. */
    bool answered[ROLLBACK_CHECK_PEERS_MAX];
    size_t peer_count;
    size_t needed; /* Answers that make a majority. */
    size_t answered_count;
    uint64_t grace_until_ms;
    uint64_t ask_at_ms;
    bool is_done; /* The replica may take part in Raft. Never reset. */
};

/* Compares a peer's high-water mark, `said`, with what the directory held at startup. */
enum rollback_check_result rollback_check_compare(const struct directory_state *found,
                                                  const struct high_water_mark *said);

/* `peers` are the group's voters except this node, at most ROLLBACK_CHECK_PEERS_MAX. `needed`
 * answers make a majority, counting this node if it is a voter. Without peers the check is done at
 * once. */
void rollback_check_init(struct rollback_check *check,
                         const struct directory_state *found,
                         const node_id *peers,
                         size_t peer_count,
                         size_t needed,
                         uint64_t now_ms);
/* Advances time. Writes the peers to ask now into `out_ask`, which has room for
 * ROLLBACK_CHECK_PEERS_MAX, and returns their number. */
size_t rollback_check_tick(struct rollback_check *check, uint64_t now_ms, node_id *out_ask);
/* Whether `peer` is one of the check's peers and has not answered yet. */
bool rollback_check_waits_for(const struct rollback_check *check, node_id peer);
/* Handles an answer to this process's question. Only the check's peers count towards the majority.
 * Returns ROLLBACK_CHECK_OK, or the reason why the node must stop. */
enum rollback_check_result rollback_check_on_answer(struct rollback_check *check,
                                                    node_id from,
                                                    const struct high_water_mark *said);
/* When rollback_check_tick has something to do; UINT64_MAX = never again. */
uint64_t rollback_check_next_deadline(const struct rollback_check *check);

#endif
