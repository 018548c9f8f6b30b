#include "store/row_order.h"

#include "base/check.h"
#include "base/os/heap.h"
#include "base/prefetch.h"

#include <endian.h>

#define LEAF_ITEMS 63 /* With the count 2 KiB, a size that allocators have. */
/* Equal prefixes cost a cache miss for the row. The keys of a collection's pages have 21 bytes, and
 * differ only in the last ones. */
#define PREFIX_WORDS 3

struct order_item {
    uint64_t prefix[PREFIX_WORDS]; /* Compares as the key's first bytes do, padded with zeros. */
    const struct row *row;
};

struct order_leaf {
    size_t count;
    struct order_item items[LEAF_ITEMS];
};

static struct order_item item_of(struct bytes key, const struct row *row)
{
    uint64_t words[PREFIX_WORDS] = {0};
    if (key.size >= sizeof words) {
        memcpy(words, key.data, sizeof words);
    } else if (key.size > 0) {
        memcpy(words, key.data, key.size);
    }
    return (struct order_item){.prefix = {be64toh(words[0]), be64toh(words[1]), be64toh(words[2])},
                               .row = row};
}

/* An item against `key`, whose prefix is that of `wanted`: <0, 0, >0. */
static inline int compare(const struct order_item *item,
                          const struct order_item *wanted,
                          struct bytes key)
{
    for (size_t i = 0; i < PREFIX_WORDS; i++) {
        if (item->prefix[i] != wanted->prefix[i]) {
            return item->prefix[i] < wanted->prefix[i] ? -1 : 1;
        }
    }
    return bytes_compare(row_key(item->row), key);
}

/* How many of the sorted items are below the key. */
static size_t count_below(const struct order_item *items,
                          size_t count,
                          const struct order_item *wanted,
                          struct bytes key)
{
    size_t low = 0;
    while (low < count) {
        const size_t middle = low + (count - low) / 2;
        if (compare(&items[middle], wanted, key) < 0) {
            low = middle + 1;
        } else {
            count = middle;
        }
    }
    return low;
}

/* Where the key is or would be put; that may be just behind the last item of a leaf. */
static struct order_position locate(const struct row_order *order,
                                    const struct order_item *wanted,
                                    struct bytes key)
{
    const size_t below = count_below(order->firsts, order->leaf_count, wanted, key);
    if (below == 0 ||
        (below < order->leaf_count && compare(&order->firsts[below], wanted, key) == 0)) {
        return (struct order_position){.leaf = below};
    }
    const struct order_leaf *leaf = order->leaves[below - 1];
    /* The leaf is seldom in a cache: all of it at once costs less than six lines one by one. */
    prefetch_memory(leaf, sizeof *leaf);
    return (struct order_position){below - 1, count_below(leaf->items, leaf->count, wanted, key)};
}

static void add_leaf(struct row_order *order,
                     size_t at,
                     const struct order_item *items,
                     size_t count)
{
    if (order->leaf_count == order->leaf_capacity) {
        order->leaf_capacity = order->leaf_capacity * 2 + 4;
        order->firsts = heap_realloc(order->firsts, order->leaf_capacity * sizeof *order->firsts);
        order->leaves =
            heap_realloc(order->leaves, order->leaf_capacity * sizeof(struct order_leaf *));
    }
    struct order_leaf *leaf = heap_alloc_raw(sizeof *leaf);
    leaf->count = count;
    memcpy(leaf->items, items, count * sizeof *items);
    const size_t behind = order->leaf_count - at;
    memmove(&order->firsts[at + 1], &order->firsts[at], behind * sizeof *order->firsts);
    memmove(&order->leaves[at + 1], &order->leaves[at], behind * sizeof(struct order_leaf *));
    order->firsts[at] = items[0];
    order->leaves[at] = leaf;
    order->leaf_count++;
}

/* Behind the last item of a leaf is the first one of the next. */
static struct order_position settle(const struct row_order *order, struct order_position position)
{
    const bool is_behind =
        position.leaf < order->leaf_count && position.item == order->leaves[position.leaf]->count;
    return is_behind ? (struct order_position){.leaf = position.leaf + 1} : position;
}

void row_order_deinit(struct row_order *order)
{
    for (size_t i = 0; i < order->leaf_count; i++) {
        heap_free(order->leaves[i]);
    }
    heap_free(order->leaves);
    heap_free(order->firsts);
    *order = (struct row_order){0};
}

void row_order_put(struct row_order *order, const struct row *row)
{
    const struct order_item item = item_of(row_key(row), row);
    if (order->count == 0) {
        add_leaf(order, 0, &item, 1);
        order->count = 1;
        return;
    }
    const struct order_position at = locate(order, &item, row_key(row));
    struct order_leaf *leaf = order->leaves[at.leaf];
    struct order_item *place = &leaf->items[at.item];
    if (at.item == leaf->count || compare(place, &item, row_key(row)) != 0) {
        memmove(place + 1, place, (leaf->count - at.item) * sizeof *place);
        leaf->count++;
        order->count++;
    }
    *place = item;
    if (at.item == 0) {
        order->firsts[at.leaf] = item;
    }
    if (leaf->count == LEAF_ITEMS) {
        leaf->count = LEAF_ITEMS / 2;
        add_leaf(order, at.leaf + 1, &leaf->items[leaf->count], LEAF_ITEMS - leaf->count);
    }
}

struct order_position row_order_seek(const struct row_order *order, struct bytes key)
{
    const struct order_item wanted = item_of(key, NULL);
    return settle(order, locate(order, &wanted, key));
}

const struct row *row_order_at(const struct row_order *order, struct order_position position)
{
    return position.leaf < order->leaf_count
               ? order->leaves[position.leaf]->items[position.item].row
               : NULL;
}

struct order_position row_order_next(const struct row_order *order, struct order_position position)
{
    Q_CHECK(position.leaf < order->leaf_count);
    position.item++;
    return settle(order, position);
}

size_t row_order_size(const struct row_order *order)
{
    return order->leaf_count * sizeof(struct order_leaf) +
           order->leaf_capacity * (sizeof(struct order_item) + sizeof(struct order_leaf *));
}
