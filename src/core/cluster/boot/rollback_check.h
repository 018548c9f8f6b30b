/* The rollback check at startup: a replica asks its peers whether its directory is out of date.
 *
 * The directory itself cannot tell (high_water_mark.h). Waiting for all peers would let one dead
 * node block a start, and the first peer to answer may be one that knows nothing.
 *
 * So the replica takes no part in Raft until a majority of the voters, itself included, has
 * answered, and either all have or ROLLBACK_CHECK_GRACE_MS has passed. That costs no availability,
 * because a leader needs a majority too. The caller may end the grace early when the others do not
 * run.
 *
 * An answer is judged by what the directory held at the start, (term t, last index l), against the
 * largest promise (T, i) the other has of an earlier process:
 *   a start as late or later than this one: another copy of the directory ran;
 *   t < T: a term, and perhaps a vote, is forgotten;
 *   t == T and l < i: acknowledged entries are forgotten;
 *   t > T: nothing to say: the leader of a later term may have replaced them.
 * Any of the first three: the directory is an old copy and the node must stop. Questions go on
 * until all have answered, and an answer that comes late is judged all the same.
 *
 * What it cannot see is in docs/decisions/0013. Pure; the caller owns it.
 */
#ifndef Q_CORE_CLUSTER_BOOT_ROLLBACK_CHECK_H
#define Q_CORE_CLUSTER_BOOT_ROLLBACK_CHECK_H

#include "base/ids.h"
#include "base/limits.h"
#include "core/cluster/boot/high_water_mark.h"

#define ROLLBACK_CHECK_ASK_EVERY_MS 100
#define ROLLBACK_CHECK_ASK_EVERY_DONE_MS                                                           \
    1000 /* Once it takes part, those that have not answered. */
/* Twice the longest pause between two attempts to connect (net/peer/peer_link). */
#define ROLLBACK_CHECK_GRACE_MS 1000
/* Voters of a group whose members are being changed: both halves. */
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
    bool is_done; /* It takes part. Never false again. */
};

/* What a testimony says of a directory that held `found`. */
enum rollback_check_result rollback_check_compare(const struct directory_state *found,
                                                  const struct high_water_mark *said);

/* `peers`: the voters of the group but this node, at most ROLLBACK_CHECK_PEERS_MAX. `needed` of
 * them make a majority of the voters, this node included if it is one. With none it is done at
 * once. */
void rollback_check_init(struct rollback_check *check,
                         const struct directory_state *found,
                         const node_id *peers,
                         size_t peer_count,
                         size_t needed,
                         uint64_t now_ms);
/* Time moved. Returns how many of `out_ask` (ROLLBACK_CHECK_PEERS_MAX) are to be asked now. */
size_t rollback_check_tick(struct rollback_check *check, uint64_t now_ms, node_id *out_ask);
/* It is one of the peers, and has not answered yet. */
bool rollback_check_waits_for(const struct rollback_check *check, node_id peer);
/* A peer (others are not counted) answered this process's question. ROLLBACK_CHECK_OK, or why the
 * node must stop. */
enum rollback_check_result rollback_check_on_answer(struct rollback_check *check,
                                                    node_id from,
                                                    const struct high_water_mark *said);
/* When rollback_check_tick has something to do; UINT64_MAX = never again. */
uint64_t rollback_check_next_deadline(const struct rollback_check *check);

#endif
