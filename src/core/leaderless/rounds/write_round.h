/* One leaderless write, from its timestamp to the reply: which replicas have it, and whether they
 * suffice.
 *
 * The coordinator, a replica, stamps the write, logs it and streams it like any other. The level
 * only says how many replicas to wait for. They usually confirm with a receipt (message.h). A
 * receipt can be lost, so the coordinator can also ask at any time whether a replica's durable
 * version vector covers the write's id, its dot.
 *     begin --> Q_EUNAVAILABLE: too few replicas are live, nothing was written
 *       |
 *     stamped --> WAITS --> DONE
 *                   +-----> UNKNOWN: the deadline came first; the write may yet be seen
 *                   +-----> NEEDS_MAP: a replica has a newer map; fetch it, then count again
 *
 * A write is stamped only once, because clients can read it from then on. At `quorum` and `all` the
 * timestamp is above the versions that query_phase.h has found. A newer version that a replica
 * holds when it confirms belongs to a concurrent write, which is ordered after this one.
 *
 * The caller owns the struct, one for each write.
 */
#ifndef Q_CORE_LEADERLESS_ROUNDS_WRITE_ROUND_H
#define Q_CORE_LEADERLESS_ROUNDS_WRITE_ROUND_H

#include "core/leaderless/holders.h"
#include "core/leaderless/version.h"

/* Interval at which an unanswered question is repeated. */
#define WRITE_ROUND_RETRY_MS 50

struct write_confirm {
    node_id node;
    uint64_t map_version;
    struct dot dot; /* The confirmed write. */
};

struct write_round {
    enum leaderless_level level;
    uint64_t deadline_ms;
    uint64_t map_version; /* Newest map version in any confirmation. */
    struct dot dot;       /* hlc 0 = not stamped yet. */
    size_t confirmed_count;
    node_id confirmed[REPLICAS_MAX];
    uint64_t due_at_ms; /* When to ask the unconfirmed replicas again. */
};

enum write_outcome { WRITE_WAITS, WRITE_DONE, WRITE_NEEDS_MAP, WRITE_UNKNOWN };

/* Call before anything is written. Returns Q_EUNAVAILABLE if fewer replicas are live than the level
 * needs. Returns Q_ESTALE if `holders` is from an older map than the client's token; the caller
 * must then fetch the map first. */
int write_round_begin(struct write_round *round,
                      enum leaderless_level level,
                      const struct holders *holders,
                      uint64_t token_map_version,
                      uint64_t deadline_ms);
/* Call once, when the write has been logged under `dot`. */
void write_round_stamped(struct write_round *round, struct dot dot);
/* True when every live replica that has not confirmed is to be asked now: at once, and again after
 * each WRITE_ROUND_RETRY_MS. Call it after WRITE_WAITS. At `one` and `causal`, this node's own disk
 * is normally enough. Others are asked only if this node has left the shard, so that its
 * confirmation does not count. */
bool write_round_is_due(struct write_round *round, uint64_t now_ms);
bool write_round_has(const struct write_round *round, node_id node);
/* Records that a replica, possibly this one, has the write durably. */
void write_round_confirmed(struct write_round *round, const struct write_confirm *confirm);
/* Call after each event, after a new map, and at the deadline. */
enum write_outcome write_round_decide(const struct write_round *round,
                                      const struct holders *holders,
                                      uint64_t now_ms);

#endif
