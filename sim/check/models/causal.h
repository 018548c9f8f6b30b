/* The checker `causal`: verifies causal consistency within leaderless keyspaces and across both
 * engines. For each write it records what the client had seen before: the write's true causal
 * dependencies, which no node knows.
 *
 * It requires:
 * - A read at level `causal` or above finds the newest write among its client's dependencies, or a
 *   newer one. A client depends on everything that it has written or read, and on the dependencies
 *   of those writes. This covers read your writes, monotonic reads, writes follow reads and
 *   monotonic writes.
 * - A write has one version, which is newer than those of all its dependencies.
 * - Quorum reads never return older versions, and an acknowledged quorum write is newer than what
 *   quorums had shown before.
 * - An acknowledged write is there at the end, unless a newer one is.
 *
 * Keys from `ordered_from` on are in Raft keyspaces. Their versions are compared only with those of
 * the same key, and their linearizable operations count as quorum operations.
 *
 * A version is the server's "time.origin". A read that finds nothing may have met a deletion whose
 * tombstone is gone, so it counts as wrong only if the key was never deleted.
 */
#ifndef Q_SIM_CHECK_MODELS_CAUSAL_H
#define Q_SIM_CHECK_MODELS_CAUSAL_H

#include "sim/check/violation.h"

#include <stddef.h>

#define CAUSAL_CLIENTS_MAX 8
#define CAUSAL_KEYS_MAX    8
#define CAUSAL_WRITES_MAX  4096

enum causal_level { CAUSAL_ONE, CAUSAL_CAUSAL, CAUSAL_QUORUM, CAUSAL_ALL };

/* A write's version. Zeroed = none. */
struct causal_version {
    uint64_t time;
    uint32_t origin;
};

/* A set of causal dependencies: one bit for each write number. */
struct causal_past {
    uint64_t words[CAUSAL_WRITES_MAX / 64];
};

struct causal_write {
    uint32_t key;
    bool is_deletion;
    bool is_acknowledged;
    bool is_on_many;               /* Acknowledged by a quorum. */
    struct causal_version version; /* Zero until a reply reveals it. */
    struct causal_past past;       /* Its dependencies, including itself. */
};

struct causal {
    struct violation *violation; /* Borrowed. */
    uint32_t ordered_from;       /* The first key that is in a Raft keyspace. */
    size_t write_count;          /* Number 0 is none. */
    struct causal_write *writes; /* Owned. */
    struct causal_past pasts[CAUSAL_CLIENTS_MAX];
    struct causal_version known[CAUSAL_KEYS_MAX]; /* By key: the newest that a quorum has shown. */
};

/* One client's request in flight. */
struct causal_ask {
    uint32_t client;
    uint32_t key;
    uint32_t node;
    enum causal_level level;
    uint32_t write;              /* 0 = a read. */
    struct causal_version known; /* The key's `known` version when the request was sent. */
};

void causal_init(struct causal *causal, uint32_t ordered_from, struct violation *violation);
void causal_deinit(struct causal *causal);
bool causal_is_full(const struct causal *causal);

/* Call before a read or a write is sent. For a write, set `ask->write` to the result of
 * causal_write. */
void causal_asks(const struct causal *causal, struct causal_ask *ask);
/* Records a new write and returns its number, which the client puts into the value. */
uint32_t causal_write(struct causal *causal, const struct causal_ask *ask, bool is_deletion);
/* The same for a write that is pipelined behind `earlier`, and so depends on it. */
uint32_t causal_write_behind(struct causal *causal,
                             const struct causal_ask *ask,
                             const struct causal_ask *earlier);
/* Call once the reply to the command before that write is recorded. The write then depends on what
 * that command has read, and no longer on a write that has failed. */
void causal_predecessor_ended(struct causal *causal, const struct causal_ask *ask);
void causal_written(struct causal *causal,
                    const struct causal_ask *ask,
                    struct causal_version version);
/* Checks a read. `write` is the number of the write whose value it found; 0 = the key was absent or
 * deleted. */
void causal_read(struct causal *causal,
                 const struct causal_ask *ask,
                 uint32_t write,
                 struct causal_version version);
/* Checks the final quorum read of a key. `survives(context, node)` returns whether that node's
 * writes are safe from disk loss. */
void causal_close(struct causal *causal,
                  uint32_t key,
                  struct causal_version version,
                  bool (*survives)(const void *context, uint32_t node),
                  const void *context);

#endif
