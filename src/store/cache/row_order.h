/* Keeps rows in the order of their keys: a B+-tree of two levels, which only grows.
 *
 * Leaves and their directory hold a 16-byte prefix of each key beside the pointer to its row.
 * Stored keys usually differ within that prefix, so a search touches a few cache lines and reads no
 * row.
 *
 * New keys wait in a queue until the order is read, and are then sorted and merged into the leaves
 * in one pass. Inserted one at a time, each would miss the CPU cache.
 */
#ifndef Q_STORE_CACHE_ROW_ORDER_H
#define Q_STORE_CACHE_ROW_ORDER_H

#include "store/cache/row.h"

/* A zeroed struct is empty. Rows are borrowed. */
struct row_order {
    struct order_item *firsts;  /* Owned: the first item of each leaf. */
    struct order_leaf **leaves; /* Owned, each too; none is empty. */
    size_t leaf_count;
    size_t leaf_capacity;
    size_t count;             /* Keys in the leaves. Positions stay valid while it is unchanged. */
    struct order_item *queue; /* Owned. */
    size_t queue_count;
    size_t queue_capacity;
};

struct order_position {
    size_t leaf;
    size_t item;
};

void row_order_deinit(struct row_order *order);
/* Adds a row whose key the order lacks. Readers may not see it before row_order_merge. */
void row_order_add(struct row_order *order, struct row *row);
/* Puts the row in the place of `old`, which has the same key. */
void row_order_replace(struct row_order *order, const struct row *old, struct row *row);
/* Moves the queued rows into the leaves. Does not modify `order` if the queue is empty. */
void row_order_merge(struct row_order *order);

/* The position of the first key that is not below `key`. */
struct order_position row_order_seek(const struct row_order *order, struct bytes key);
/* NULL at the end. */
const struct row *row_order_at(const struct row_order *order, struct order_position position);
/* `position` must not be at the end. */
struct order_position row_order_next(const struct row_order *order, struct order_position position);
/* Bytes of memory, without the rows. */
size_t row_order_size(const struct row_order *order);

#endif
