#include "store/row_order.h"

#include "base/check.h"
#include "base/os/heap.h"
#include "base/prefetch.h"

#include <endian.h>

#define LEAF_ITEMS 63 /* With the count 1.5 KiB, a size that allocators have. */

/* A prefix has the first bytes of a key, padded with zeros, and its next eight bytes compressed.
 * Equal prefixes cost a cache miss for the row, and those eight are a small number that tells the
 * pages of a collection apart (db/machine/keys.h). */
#define HEAD_SIZE     13
#define TAIL_BITS     (8 * (16 - HEAD_SIZE))
#define MANTISSA_BITS (TAIL_BITS - 6)

struct order_item {
    uint64_t prefix[2]; /* Keys whose prefixes differ are ordered as those. */
    const struct row *row;
};

struct order_leaf {
    size_t count;
    struct order_item items[LEAF_ITEMS];
};

/* As a floating-point number of TAIL_BITS: small values are exact, and the order is kept. */
static uint64_t compress_tail(uint64_t tail)
{
    const unsigned size = 64 - (unsigned)__builtin_clzll(tail | 1);
    const unsigned shift = size > MANTISSA_BITS + 1 ? size - (MANTISSA_BITS + 1) : 0;
    return ((uint64_t)shift << MANTISSA_BITS) + (tail >> shift);
}

static struct order_item item_of(struct bytes key, const struct row *row)
{
    uint8_t padded[HEAD_SIZE + sizeof(uint64_t)] = {0};
    const uint8_t *from = key.data;
    if (key.size < sizeof padded) {
        from = key.size > 0 ? memcpy(padded, key.data, key.size) : padded;
    }
    uint64_t words[3];
    memcpy(words, from, 2 * sizeof *words);
    memcpy(&words[2], from + HEAD_SIZE, sizeof *words);
    const uint64_t second =
        be64toh(words[1]) >> TAIL_BITS << TAIL_BITS | compress_tail(be64toh(words[2]));
    return (struct order_item){.prefix = {be64toh(words[0]), second}, .row = row};
}

/* An item against `key`, whose prefix is that of `wanted`: <0, 0, >0. */
static inline int compare(const struct order_item *item,
                          const struct order_item *wanted,
                          struct bytes key)
{
    if (item->prefix[0] != wanted->prefix[0]) {
        return item->prefix[0] < wanted->prefix[0] ? -1 : 1;
    }
    if (item->prefix[1] != wanted->prefix[1]) {
        return item->prefix[1] < wanted->prefix[1] ? -1 : 1;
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
