/* One write, from its timestamp to the reply: which replicas have it, and whether they suffice.
 *
 * The coordinator, a replica, stamps the write, logs it and streams it like any other. The level
 * only says how many replicas to wait for. They usually confirm with a receipt (message.h). A
 * receipt can be lost, so the coordinator can also ask at any time whether a replica's durable V
 * covers the dot.
 *
 *     begin ──> Q_EUNAVAILABLE: too few replicas are live, nothing was written
 *       │
 *     stamped ──> WAITS ──> DONE
 *                   ├─────> UNKNOWN: the deadline came first; the write may yet be seen
 *                   └─────> NEEDS_MAP: a replica has a newer map; fetch it, then count again
 *
 * A write is stamped once, because clients can read it from then on. At `quorum` and `all` the
 * timestamp is above the versions that query_phase.h has found. A newer version that a replica
 * holds when it confirms belongs to a concurrent write, which is ordered after this one.
 *
 * The caller owns the struct, one for each write.
 */
#ifndef Q_CORE_LEADERLESS_ROUNDS_WRITE_ROUND_H
#define Q_CORE_LEADERLESS_ROUNDS_WRITE_ROUND_H

#include "core/leaderless/holders.h"
#include "core/leaderless/version.h"

/* A question without an answer is asked again. */
#define WRITE_ROUND_RETRY_MS 50

struct write_confirm {
    node_id node;
    uint64_t map_version;
    struct dot dot; /* The write that it is about. */
};

struct write_round {
    enum leaderless_level level;
    uint64_t deadline_ms;
    uint64_t map_version; /* Newest that was heard of. */
    struct dot dot;       /* hlc 0 = to be stamped. */
    size_t confirmed_count;
    node_id confirmed[REPLICAS_MAX];
    uint64_t due_at_ms; /* When to ask the unconfirmed replicas again. */
};

enum write_outcome { WRITE_WAITS, WRITE_DONE, WRITE_NEEDS_MAP, WRITE_UNKNOWN };

/* Before anything is written. `token_map_version` is that of the client's token. Q_OK,
 * Q_EUNAVAILABLE when fewer replicas are live than the level needs, Q_ESTALE when the holders are
 * from an older map than the token: fetch it first. */
int write_round_begin(struct write_round *round,
                      enum leaderless_level level,
                      const struct holders *holders,
                      uint64_t token_map_version,
                      uint64_t deadline_ms);
/* It has been logged under this dot. Call it once. */
void write_round_stamped(struct write_round *round, struct dot dot);
/* True when every live replica that has not confirmed is to be asked now: at once, and again after
 * each WRITE_ROUND_RETRY_MS. Call it after WRITE_WAITS. At `one` and `causal`, others are asked
 * only if the write still waits once it is durable here: this node has left the shard. */
bool write_round_is_due(struct write_round *round, uint64_t now_ms);
bool write_round_has(const struct write_round *round, node_id node);
/* A replica, this one as well, has it durably. */
void write_round_confirmed(struct write_round *round, const struct write_confirm *confirm);
/* After each event, a new map and at the deadline. */
enum write_outcome write_round_decide(const struct write_round *round,
                                      const struct holders *holders,
                                      uint64_t now_ms);

/* What a replica that covers the write says of its key; only coordinators of releases before 0.3.0
 * use it. One that holds nothing has had a newer deletion, and purged it below its stable time. */
struct dot write_round_newest(const struct version *current, hlc_time stable);

#endif
