/* The judge of causality, within leaderless keyspaces and across engines. It knows of each write
 * what its client had seen before: its true causal past, which no node knows.
 *
 * Demanded:
 * - a bound read (`causal` and above) finds the newest write of its client's past, or a newer one.
 *   That past is everything it has written and read, and everything that whoever wrote that had.
 *   Read your writes, monotonic reads, writes follow reads and monotonic writes are cases of it
 * - a write has one version, which is newer than all of its past
 * - quorum reads never go back, and an acknowledged quorum write is newer than what quorums had
 *   shown before
 * - what was acknowledged is there in the end, unless something newer is
 *
 * Keys from `ordered_from` on are in raft keyspaces: their versions are compared with those of the
 * same key alone, and what is linearizable counts as done by a quorum.
 *
 * A version is what the server calls it, "time.origin"; a read that finds nothing may have met a
 * deletion that is forgotten, and is only wrong when there was none.
 */
#ifndef Q_SIM_CHECK_MODELS_CAUSAL_H
#define Q_SIM_CHECK_MODELS_CAUSAL_H

#include "sim/check/violation.h"

#include <stddef.h>

#define CAUSAL_CLIENTS_MAX 8
#define CAUSAL_KEYS_MAX    8
#define CAUSAL_WRITES_MAX  4096

enum causal_level { CAUSAL_ONE, CAUSAL_CAUSAL, CAUSAL_QUORUM, CAUSAL_ALL };

/* Zeroed: none. */
struct causal_version {
    uint64_t time;
    uint32_t origin;
};

/* Writes, by number. */
struct causal_past {
    uint64_t words[CAUSAL_WRITES_MAX / 64];
};

struct causal_write {
    uint32_t key;
    bool is_deletion;
    bool is_acknowledged;
    bool is_on_many;               /* ... by a quorum. */
    struct causal_version version; /* None while nobody has told it. */
    struct causal_past past;       /* With itself. */
};

struct causal {
    struct violation *violation; /* Borrowed. */
    uint32_t ordered_from;       /* Keys. */
    size_t write_count;          /* Number 0 is none. */
    struct causal_write *writes; /* Owned. */
    struct causal_past pasts[CAUSAL_CLIENTS_MAX];
    struct causal_version known[CAUSAL_KEYS_MAX]; /* Newest that a quorum has shown. */
};

/* What is under way of one client. */
struct causal_ask {
    uint32_t client;
    uint32_t key;
    uint32_t node;
    enum causal_level level;
    uint32_t write;              /* 0 = a read. */
    struct causal_version known; /* Of the key, as of when it was asked. */
};

void causal_init(struct causal *causal, uint32_t ordered_from, struct violation *violation);
void causal_deinit(struct causal *causal);
bool causal_is_full(const struct causal *causal);

/* Before a read or, with `write` set by causal_write, a write is asked for. */
void causal_asks(const struct causal *causal, struct causal_ask *ask);
/* The number of a new write; it goes into the value. */
uint32_t causal_write(struct causal *causal, const struct causal_ask *ask, bool is_deletion);
void causal_written(struct causal *causal,
                    const struct causal_ask *ask,
                    struct causal_version version);
/* `write`: whose value was found; 0 = there was nothing, or a deletion. */
void causal_read(struct causal *causal,
                 const struct causal_ask *ask,
                 uint32_t write,
                 struct causal_version version);
/* A quorum read of the end; `survives(context, node)`: what that node wrote has not been lost. */
void causal_close(struct causal *causal,
                  uint32_t key,
                  struct causal_version version,
                  bool (*survives)(const void *context, uint32_t node),
                  const void *context);

#endif
