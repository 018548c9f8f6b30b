/* Copies of the members of sorted sets, to be put in the order of either tree (zset.h).
 *
 * A tree that is filled in its own order changes only its last pages, which stay in the processor's
 * cache. It gets other pages that way, so entries of cluster version 2 must not do it.
 */
#ifndef Q_DB_TYPES_ZSET_BATCH_H
#define Q_DB_TYPES_ZSET_BATCH_H

#include "db/types/zset/zset.h"

/* What the memory meter counts for an item and the room to sort it, besides its name. */
#define ZSET_ITEM_COST 65

struct zset_item {
    uint64_t prefix; /* The member's hash; after zset_batch_sort_by_score, its encoded score. */
    struct zset_member member; /* Its name has data once the batch is sorted by hash. */
};

/* Zeroed = empty. The caller may remove items. */
struct zset_batch {
    struct zset_item *items; /* Owned. */
    size_t count;
    size_t capacity;
    /* In the order of adding, each with one more byte, so that no two have the same address. */
    struct buf names;
};

/* Empties it, and makes room for so many members. */
void zset_batch_reset(struct zset_batch *batch, size_t capacity);
void zset_batch_deinit(struct zset_batch *batch);
void zset_batch_add(struct zset_batch *batch, struct zset_member member);
/* Once, after the last zset_batch_add. Items with one name stay in the order of adding. */
void zset_batch_sort_by_hash(struct zset_batch *batch);
void zset_batch_sort_by_score(struct zset_batch *batch);
/* Calls `add` for each member in turn: zset_add, or one of its halves. */
void zset_batch_fill(const struct zset_batch *batch,
                     struct zset *zset,
                     void (*add)(struct zset *, struct zset_member));

#endif
