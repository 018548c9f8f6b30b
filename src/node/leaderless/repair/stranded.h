/* Spreads stranded writes, so that live replicas converge while another is down.
 *
 * A write can reach a replica outside its origin's stream: by read repair, as a hint, or in a page
 * of a state transfer. The replica's version vector V does not cover it until the stream follows.
 * If the origin fails first, the write is stranded: relays and state transfers go by vectors, so
 * nothing brings it to the other replicas.
 *
 * Raising V would be wrong, because earlier writes of that origin may be missing. Comparing whole
 * shards would cost as much as the data. Instead, a replica lists the keys that such writes have
 * changed, for each origin, and drops them as V catches up. When V stands still for that origin,
 * it sends the current version of each listed key to the other replicas. The message is the CONFIRM
 * that repeats a quorum write, which every release understands.
 *
 * No purged key returns. A tombstone is purged only when V covers all older writes of the shard's
 * replicas, and a receiver ignores what its V covers. Writes of origins that have left the shard
 * are not sent, and a receiver ignores a sender that has missed a change of replicas.
 *
 * The lists are in memory. A paced scan of the shard finds the writes that they lack: those from a
 * state transfer, those past the size limit, and those that had left the log before a restart.
 */
#ifndef Q_NODE_LEADERLESS_REPAIR_STRANDED_H
#define Q_NODE_LEADERLESS_REPAIR_STRANDED_H

#include "node/leaderless/shards.h"

/* The bytes of all lists of a node. A listed key takes its size and 24 bytes. */
#define STRANDED_LISTS_SIZE_MAX ((size_t)4 << 20)

/* The node's part; all zero at first. */
struct stranded {
    size_t list_count; /* Of all replicas here. */
    size_t lists_size;
    uint64_t turn_at_ms;
    uint64_t request_count;
    uint64_t sent_count;    /* Versions, since the start. */
    uint64_t scanned_count; /* Keys, since the start. */
    bool is_sending;
};

/* The LEADERLESS_ENTRY_REPAIR entry at `index` has changed its key, or may have. */
void stranded_note(struct leaderless_replica *replica, raft_index index);
/* Whether a replay of the entries still in the log would find all writes that need spreading. */
bool stranded_are_in_log(const struct leaderless_replica *replica);
/* At a start, when that was not so: any other replica's writes may be stranded here. */
void stranded_presume(struct leaderless_replica *replica);
/* A peer has reported its V. */
void stranded_reported(struct leaderless_replica *replica,
                       node_id from,
                       const struct vector *applied);
/* Takes a CONFIRMED. False if it answers a client's request instead. */
bool stranded_confirmed(struct leaderless_replica *replica, node_id from, uint64_t request);

/* Set in the request numbers used here. Those of clients' requests count up from 1. */
#define STRANDED_REQUEST_FLAG (UINT64_C(1) << 63)

/* Whether a CONFIRM with that request spreads a stranded write. */
static inline bool stranded_owns_request(uint64_t request)
{
    return (request & STRANDED_REQUEST_FLAG) != 0;
}

/* Frees the replica's lists. */
void stranded_stop(struct leaderless_replica *replica);

void stranded_turn(struct leaderless_shards *shards);
uint64_t stranded_deadline(const struct leaderless_shards *shards);

#endif
