/* A batch of copied sorted set members, which can be sorted into the order of either of the set's
 * two trees (zset.h).
 *
 * Filling a tree in its own order changes only its last pages, which stay in the CPU cache. But it
 * splits pages differently than unsorted insertion does. Replicas must store identical pages, so
 * requests of cluster version 2 must still insert unsorted.
 */
#ifndef Q_DB_TYPES_ZSET_BATCH_H
#define Q_DB_TYPES_ZSET_BATCH_H

#include "db/types/zset/zset.h"

/* Bytes that the memory meter charges for an item and the space to sort it, in addition to its
 * name. */
#define ZSET_ITEM_COST 65

struct zset_item {
    uint64_t prefix; /* The member's hash; after zset_batch_sort_by_score, its encoded score. */
    struct zset_member member; /* name.data is set only by zset_batch_sort_by_hash. */
};

/* Zeroed = empty. The caller may remove items. */
struct zset_batch {
    struct zset_item *items; /* Owned. */
    size_t count;
    size_t capacity;
    /* The names in the order they were added, each followed by a padding byte so that no two have
     * the same address. */
    struct buf names;
};

/* Empties the batch, and makes room for `capacity` members. */
void zset_batch_reset(struct zset_batch *batch, size_t capacity);
void zset_batch_deinit(struct zset_batch *batch);
void zset_batch_add(struct zset_batch *batch, struct zset_member member);
/* Call once, after the last zset_batch_add. Items with equal names stay in the order they were
 * added. */
void zset_batch_sort_by_hash(struct zset_batch *batch, struct time_slice *slice);
void zset_batch_sort_by_score(struct zset_batch *batch, struct time_slice *slice);
/* Calls `add` for each member in turn. `add` is zset_add, zset_add_to_index or
 * zset_add_to_order. */
void zset_batch_fill(const struct zset_batch *batch,
                     struct zset *zset,
                     void (*add)(struct zset *, struct zset_member));

/* For a command that is certain to spend at least `steps` more. If that passes the limit, the work
 * is spent at once and the result is false. Unlike work_expect, it has the same effects as a late
 * refusal, so it does not change the meaning of a log entry. */
bool zset_work_may_fit(struct work *work, uint64_t steps);

#endif
