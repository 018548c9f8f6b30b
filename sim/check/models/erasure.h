/* The checker `erasure`: verifies removals in leaderless keyspaces, on a set and a counter that
 * clients add to, and delete or reset. Element i is the set's member "m<i>", or an increment of the
 * counter by 2^i, so a read of either key shows which additions are in effect.
 *
 * The checker, not the reply, decides which elements a removal must cover: those that its client
 * has added or read and, at levels `quorum` and `all`, also those acknowledged at these levels
 * before the removal was sent.
 *
 * A covered element must not be shown to the client that removed it, to a quorum read after a
 * quorum removal, or to the final read. No read may show an element that was never added.
 */
#ifndef Q_SIM_CHECK_MODELS_ERASURE_H
#define Q_SIM_CHECK_MODELS_ERASURE_H

#include "sim/check/models/causal.h"

#define ERASURE_ELEMENTS_MAX 62

enum erasure_op { ERASURE_ADD, ERASURE_REMOVE, ERASURE_READ };

/* The state of one key. Sets of elements are bit masks. Initialize it to zero. */
struct erasure {
    uint32_t count;                       /* Elements whose addition was requested. */
    uint64_t added_on_many;               /* Additions acknowledged by a quorum. */
    uint64_t removed_on_many;             /* Removals acknowledged by a quorum. */
    uint64_t known[CAUSAL_CLIENTS_MAX];   /* By client: elements added or read. */
    uint64_t removed[CAUSAL_CLIENTS_MAX]; /* By client: elements that its removals covered. */
    uint32_t removers[CAUSAL_CLIENTS_MAX][ERASURE_ELEMENTS_MAX]; /* The node of each removal. */
};

/* One client's request in flight. */
struct erasure_ask {
    enum erasure_op op;
    enum causal_level level;
    uint32_t client;
    uint64_t elements; /* To be added or removed. */
    uint64_t covered;  /* What a removal must remove, or a read must not show. */
};

/* `survives` returns whether the writes that only `node` acknowledged are safe from the loss of its
 * disk. */
struct erasure_fate {
    bool (*survives)(const void *context, uint32_t node);
    const void *context;
    bool is_final; /* All replicas have had time to exchange everything. */
};

/* Call before a request is sent. Assigns an addition its element; there must be room for one. */
void erasure_asks(struct erasure *erasure, struct erasure_ask *ask);
/* `node` has acknowledged an addition or a removal. */
void erasure_written(struct erasure *erasure, const struct erasure_ask *ask, uint32_t node);
void erasure_read(struct erasure *erasure,
                  const struct erasure_ask *ask,
                  uint64_t shown,
                  const struct erasure_fate *fate,
                  struct violation *violation);

#endif
