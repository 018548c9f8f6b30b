/* Simulated clients that read and overwrite the same leaderless key concurrently.
 *
 * The clients start their bursts of requests together, each on its own connection, and write unique
 * values. Three checkers use the replies, and none of them looks at versions:
 * - `register`: the keys that are used only at `quorum` and `all` are linearizable.
 * - `overwrites`: on a key that is used at every level, each write takes effect at one point.
 * - `contention`: after the faults, every request that has enough replicas succeeds within a fixed
 *   number of round trips.
 */
#ifndef Q_SIM_WORKLOAD_LEADERLESS_CONTENDER_H
#define Q_SIM_WORKLOAD_LEADERLESS_CONTENDER_H

#include "sim/check/history/history.h"
#include "sim/check/models/overwrites.h"

struct world;

enum contended_key { CONTENDED_REGISTER, CONTENDED_DELETED, CONTENDED_ANY_LEVEL, CONTENDED_KEYS };

struct contender {
    enum contended_key key; /* The key of the current burst. */
    uint32_t burst_left;    /* Requests left in the burst. */
    uint32_t last_value;    /* Last value of CONTENDED_ANY_LEVEL on this connection; 0 = none. */
    bool has_closed;        /* The burst after the faults has begun. */
    /* The request in flight. */
    enum history_kind kind;
    uint32_t value;        /* The value of a write. */
    size_t operation;      /* Index in the history. A deletion also uses the next index. */
    uint64_t owed_version; /* Map version under which the request must succeed; 0 = it may fail. */
    bool may_lack_past;    /* The session depends on a write that is lost or unreachable. */
};

struct contenders {
    struct contender *all;         /* Owned, like the next two. */
    struct history *history;       /* History of the linearizable keys. */
    struct overwrites *overwrites; /* Checker for CONTENDED_ANY_LEVEL. */
    uint32_t request_count;        /* A write's value is the number of its request. */
};

void contenders_init(struct world *world);
void contenders_deinit(struct world *world);
/* At the end of a run: checks the history. */
void contenders_check(struct world *world);

#endif
