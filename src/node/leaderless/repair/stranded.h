/* Spreads stranded writes, so that live replicas converge while another is down.
 *
 * A replica normally gets a write in the ordered stream of its origin, the replica that accepted
 * it. But a write can also arrive by read repair, as a hint, or in a page of a state transfer. The
 * replica's version vector V does not cover it until the stream follows. If the origin fails first,
 * the write is stranded: relays and state transfers go by version vectors, so nothing brings it to
 * the other replicas.
 *
 * Raising V would be wrong, because earlier writes of that origin may be missing. Comparing whole
 * shards would cost as much as copying the data. Instead, a replica lists the keys that such writes
 * have changed, for each origin, and drops them as V catches up. When V stops advancing for that
 * origin, the replica sends the current version of each listed key to the other replicas. It uses
 * the CONFIRM message that repeats a quorum write, which every release understands.
 *
 * This cannot resurrect a purged key. A tombstone is purged only when V covers all older writes of
 * the shard's replicas, and a receiver ignores what its V covers. Writes of origins that have left
 * the shard are not sent, and a receiver ignores a sender that has missed a change of replicas.
 *
 * The lists are in memory, and can be incomplete. They lack writes from a state transfer, writes
 * that exceeded the lists' size limit, and writes that had left the log before a restart. A
 * rate-limited scan of the shard finds those.
 */
#ifndef Q_NODE_LEADERLESS_REPAIR_STRANDED_H
#define Q_NODE_LEADERLESS_REPAIR_STRANDED_H

#include "node/leaderless/shards.h"

/* Maximum bytes of all lists of a node. A listed key takes its size plus 24 bytes. */
#define STRANDED_LISTS_SIZE_MAX ((size_t)4 << 20)

/* Per-node state; all zero at first. */
struct stranded {
    size_t list_count; /* Number of lists of all local replicas. */
    size_t lists_size;
    uint64_t turn_at_ms;
    uint64_t request_count;
    uint64_t sent_count;    /* Versions sent since startup. */
    uint64_t scanned_count; /* Keys scanned since startup. */
    bool is_sending;
};

/* Lists the key of the LEADERLESS_ENTRY_REPAIR entry at `index`, which may have changed that
 * key. */
void stranded_note(struct leaderless_replica *replica, raft_index index);
/* Whether a replay of the entries still in the log would find all writes that need spreading. */
bool stranded_are_in_log(const struct leaderless_replica *replica);
/* Called at startup if stranded_are_in_log was false at the last save. Assumes that writes of any
 * other replica may be stranded here. */
void stranded_presume(struct leaderless_replica *replica);
/* Whether the shard's new replicas must not take over on this replica's word yet: it has stranded
 * writes from before the move that they lack. A quorum read may have returned those. */
bool stranded_hold_up_move(const struct leaderless_replica *replica);
/* Called when a peer has reported its version vector. */
void stranded_reported(struct leaderless_replica *replica,
                       node_id from,
                       const struct vector *applied);
/* Handles a CONFIRMED message. Returns false if the message answers a client's request instead. */
bool stranded_confirmed(struct leaderless_replica *replica, node_id from, uint64_t request);

/* Set in the request numbers used here. The numbers of clients' requests count up from 1. */
#define STRANDED_REQUEST_FLAG (UINT64_C(1) << 63)

/* Whether `request` is the number of a CONFIRM that spreads a stranded write. */
static inline bool stranded_owns_request(uint64_t request)
{
    return (request & STRANDED_REQUEST_FLAG) != 0;
}

/* Frees the replica's lists. */
void stranded_stop(struct leaderless_replica *replica);

void stranded_turn(struct leaderless_shards *shards);
uint64_t stranded_deadline(const struct leaderless_shards *shards);

#endif
