/* The judge of removals in leaderless keyspaces: a set and a counter that are added to, and deleted
 * or reset. Element i is the member "m<i>" of the set, or an increment by 2^i of the counter, so a
 * read of either shows which additions are in effect.
 *
 * What a removal has to cover is decided here, never by its reply: what its client has added or
 * read, and at `quorum` and `all` also what was acknowledged at those levels
 * before it was sent.
 *
 * Demanded: a covered element is not shown to the client that removed it, nor to a quorum read
 * after a quorum removal, nor in the end; and nothing is shown that nobody has added.
 */
#ifndef Q_SIM_CHECK_MODELS_ERASURE_H
#define Q_SIM_CHECK_MODELS_ERASURE_H

#include "sim/check/models/causal.h"

#define ERASURE_ELEMENTS_MAX 62

enum erasure_op { ERASURE_ADD, ERASURE_REMOVE, ERASURE_READ };

/* Of one key; sets of elements are bit masks. Zeroed: nothing was done. */
struct erasure {
    uint32_t count;                       /* Elements that somebody has asked to add. */
    uint64_t added_on_many;               /* Acknowledged by a quorum. */
    uint64_t removed_on_many;             /* Likewise. */
    uint64_t known[CAUSAL_CLIENTS_MAX];   /* Added or read by a client. */
    uint64_t removed[CAUSAL_CLIENTS_MAX]; /* Covered by a removal of that client. */
    uint32_t removers[CAUSAL_CLIENTS_MAX][ERASURE_ELEMENTS_MAX]; /* The nodes that took these. */
};

/* What is under way of one client. */
struct erasure_ask {
    enum erasure_op op;
    enum causal_level level;
    uint32_t client;
    uint64_t elements; /* To be added or removed. */
    uint64_t covered;  /* Of a removal: what it must remove. Of a read: what it must not show. */
};

/* What that node acknowledged alone has not been lost with its disk. */
struct erasure_fate {
    bool (*survives)(const void *context, uint32_t node);
    const void *context;
    bool is_final; /* All replicas have had time to exchange everything. */
};

/* Before it is sent. An addition is given its element; there must be room for one. */
void erasure_asks(struct erasure *erasure, struct erasure_ask *ask);
/* `node` has acknowledged an addition or a removal. */
void erasure_written(struct erasure *erasure, const struct erasure_ask *ask, uint32_t node);
void erasure_read(struct erasure *erasure,
                  const struct erasure_ask *ask,
                  uint64_t shown,
                  const struct erasure_fate *fate,
                  struct violation *violation);

#endif
