/* Rows in the order of their keys: a B+-tree of two levels, which only grows.
 *
 * Leaves and their directory hold a 16-byte prefix of each key beside the pointer. Storage keys
 * differ within it, so a search touches a few cache lines and no row.
 */
#ifndef Q_STORE_ROW_ORDER_H
#define Q_STORE_ROW_ORDER_H

#include "store/row.h"

/* A zeroed struct is empty. Rows are borrowed. */
struct row_order {
    struct order_item *firsts;  /* Owned: the first item of each leaf. */
    struct order_leaf **leaves; /* Owned, each too; none is empty. */
    size_t leaf_count;
    size_t leaf_capacity;
    size_t count; /* Of keys. Positions are valid as long as it stays the same. */
};

struct order_position {
    size_t leaf;
    size_t item;
};

void row_order_deinit(struct row_order *order);
/* Adds the row, or puts it in the place of the one with its key. Cannot fail. */
void row_order_put(struct row_order *order, const struct row *row);
/* The position of the first key that is not below `key`. */
struct order_position row_order_seek(const struct row_order *order, struct bytes key);
/* NULL at the end. */
const struct row *row_order_at(const struct row_order *order, struct order_position position);
/* Not at the end. */
struct order_position row_order_next(const struct row_order *order, struct order_position position);
/* Bytes of memory, without the rows. */
size_t row_order_size(const struct row_order *order);

#endif
