#include "store/cache/row_order.h"

#include "base/check.h"
#include "base/os/heap_array.h"
#include "base/os/radix_sort.h"
#include "base/prefetch.h"

#include <endian.h>

#define LEAF_ITEMS 63 /* A leaf then takes 1.5 KiB, a size class of allocators. */
/* A merge divides an overfull leaf into leaves of at most this many items. */
#define SPLIT_ITEMS 52
/* Bounds the time of one merge. */
#define QUEUE_MAX 16384
/* A pass over all leaves pays off from PASS_KEYS_MIN queued keys, plus one for every
 * PASS_LEAVES_PER_KEY leaves. */
#define PASS_KEYS_MIN       16
#define PASS_LEAVES_PER_KEY 8
#define PREFETCH_LEAVES     2

_Static_assert(QUEUE_MAX <= UINT16_MAX, "a row holds its index in the queue");

/* A prefix has the first HEAD_SIZE bytes of a key, padded with zeros, and the next eight bytes in
 * compressed form. Those eight bytes are included because the pages of one collection differ only
 * there, by a small number (db/machine/keys.h). Comparing keys with equal prefixes must read the
 * rows, which misses the CPU cache. */
#define HEAD_SIZE     13
#define TAIL_BITS     (8 * (16 - HEAD_SIZE))
#define MANTISSA_BITS (TAIL_BITS - 6)

struct order_item {
    uint64_t prefix[2]; /* Keys with different prefixes sort like their prefixes. */
    const struct row *row;
};

struct order_leaf {
    size_t count;
    struct order_item items[LEAF_ITEMS];
};

/* Compresses `tail` to a floating-point number of TAIL_BITS: small values are exact, and the order
 * is kept. */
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

static inline int compare_prefixes(const struct order_item *a, const struct order_item *b)
{
    if (a->prefix[0] != b->prefix[0]) {
        return a->prefix[0] < b->prefix[0] ? -1 : 1;
    }
    return a->prefix[1] < b->prefix[1] ? -1 : a->prefix[1] > b->prefix[1];
}

/* Compares an item with `key`, whose prefix is in `wanted`: <0, 0, >0. */
static inline int compare_item(const struct order_item *item,
                               const struct order_item *wanted,
                               struct bytes key)
{
    const int order = compare_prefixes(item, wanted);
    return order != 0 ? order : bytes_compare(row_key(item->row), key);
}

/* How many of the sorted items are below the key. */
static size_t count_below(const struct order_item *items,
                          size_t count,
                          const struct order_item *wanted,
                          struct bytes key)
{
    return LOWER_BOUND(i, count, compare_item(&items[i], wanted, key) < 0);
}

/* Where the key is or would be put; that may be just behind the last item of a leaf. */
static struct order_position locate_key(const struct row_order *order,
                                        const struct order_item *wanted,
                                        struct bytes key)
{
    const size_t below = count_below(order->firsts, order->leaf_count, wanted, key);
    if (below == 0 ||
        (below < order->leaf_count && compare_item(&order->firsts[below], wanted, key) == 0)) {
        return (struct order_position){.leaf = below};
    }
    const struct order_leaf *leaf = order->leaves[below - 1];
    /* The leaf is seldom in the CPU cache. Prefetching all of it costs less than missing six lines
     * one by one. */
    prefetch_memory(leaf, sizeof *leaf);
    return (struct order_position){below - 1, count_below(leaf->items, leaf->count, wanted, key)};
}

static struct order_leaf *new_leaf(const struct order_item *items, size_t count)
{
    struct order_leaf *leaf = heap_alloc_raw(sizeof *leaf);
    leaf->count = count;
    memcpy(leaf->items, items, count * sizeof *items);
    return leaf;
}

static void add_leaf(struct row_order *order,
                     size_t at,
                     struct order_leaf *leaf,
                     const struct order_item *first)
{
    if (order->leaf_count == order->leaf_capacity) {
        order->leaf_capacity = order->leaf_capacity * 2 + 4;
        ARRAY_RESIZE(order->firsts, order->leaf_capacity);
        ARRAY_RESIZE(order->leaves, order->leaf_capacity);
    }
    const size_t behind = order->leaf_count - at;
    if (behind > 0) {
        memmove(&order->firsts[at + 1], &order->firsts[at], behind * sizeof *order->firsts);
        memmove(&order->leaves[at + 1], &order->leaves[at], behind * sizeof(struct order_leaf *));
    }
    order->firsts[at] = *first;
    order->leaves[at] = leaf;
    order->leaf_count++;
}

static void set_item(struct row_order *order, struct order_position at, struct order_item item)
{
    order->leaves[at.leaf]->items[at.item] = item;
    if (at.item == 0) {
        order->firsts[at.leaf] = item;
    }
}

/* The order must have at least one leaf. */
static void insert_item(struct row_order *order, struct order_item item)
{
    const struct order_position at = locate_key(order, &item, row_key(item.row));
    struct order_leaf *leaf = order->leaves[at.leaf];
    memmove(&leaf->items[at.item + 1], &leaf->items[at.item],
            (leaf->count - at.item) * sizeof item);
    set_item(order, at, item);
    if (++leaf->count == LEAF_ITEMS) {
        leaf->count = LEAF_ITEMS / 2;
        const struct order_item *upper = &leaf->items[leaf->count];
        add_leaf(order, at.leaf + 1, new_leaf(upper, LEAF_ITEMS - leaf->count), upper);
    }
}

/* ---- merging ---- */

static inline int compare_items(const void *left, const void *right)
{
    const struct order_item *a = left;
    const struct order_item *b = right;
    const int order = compare_prefixes(a, b);
    return order != 0 ? order : bytes_compare(row_key(a->row), row_key(b->row));
}

/* Merges `added` into `items`. Both are sorted, and `items` has room for both. */
static void merge_items(struct order_item *items,
                        size_t count,
                        const struct order_item *added,
                        size_t added_count)
{
    for (; added_count > 0; added_count--) {
        const struct order_item item = added[added_count - 1];
        for (; count > 0 && compare_prefixes(&items[count - 1], &item) > 0; count--) {
            items[count + added_count - 1] = items[count - 1];
        }
        /* Keys with one deadline share a prefix in the expiry index. A search reads fewer rows. */
        if (count > 0 && compare_prefixes(&items[count - 1], &item) == 0) {
            const size_t below = count_below(items, count, &item, row_key(item.row));
            memmove(&items[below + added_count], &items[below], (count - below) * sizeof item);
            count = below;
        }
        items[count + added_count - 1] = item;
    }
}

static void append_items(struct row_order *order, const struct order_item *items, size_t count)
{
    for (size_t leaves = (count + SPLIT_ITEMS - 1) / SPLIT_ITEMS; leaves > 0; leaves--) {
        const size_t taken = count / leaves;
        add_leaf(order, order->leaf_count, new_leaf(items, taken), items);
        items += taken;
        count -= taken;
    }
}

/* Merges `added` into the leaf, and appends the result to the order, split if it is too large.
 * Takes ownership of the leaf. */
static void append_merged(struct row_order *order,
                          struct order_leaf *leaf,
                          const struct order_item *added,
                          size_t added_count)
{
    const size_t count = leaf->count + added_count;
    if (count < LEAF_ITEMS) {
        merge_items(leaf->items, leaf->count, added, added_count);
        leaf->count = count;
        add_leaf(order, order->leaf_count, leaf, leaf->items);
        return;
    }
    struct order_item *items = heap_alloc_raw(count * sizeof *items);
    memcpy(items, leaf->items, leaf->count * sizeof *items);
    merge_items(items, leaf->count, added, added_count);
    heap_free(leaf);
    append_items(order, items, count);
    heap_free(items);
}

/* Builds a new directory, so that a split need not shift the rest of the old one. */
static void merge_in_one_pass(struct row_order *order)
{
    const struct row_order old = *order;
    radix_sort(old.queue, old.queue_count, sizeof *old.queue, compare_items);
    order->firsts = NULL;
    order->leaves = NULL;
    order->leaf_count = 0;
    order->leaf_capacity = 0;
    size_t next = 0;
    for (size_t i = 0; i < old.leaf_count; i++) {
        const size_t first = next;
        while (
            next < old.queue_count &&
            (i + 1 == old.leaf_count || compare_items(&old.queue[next], &old.firsts[i + 1]) < 0)) {
            next++;
        }
        if (next == first) {
            add_leaf(order, order->leaf_count, old.leaves[i], &old.firsts[i]);
            continue;
        }
        if (i + PREFETCH_LEAVES < old.leaf_count) {
            prefetch_memory(old.leaves[i + PREFETCH_LEAVES], sizeof(struct order_leaf));
        }
        append_merged(order, old.leaves[i], &old.queue[first], next - first);
    }
    append_items(order, &old.queue[next], old.queue_count - next); /* If there was no leaf. */
    heap_free(old.firsts);
    heap_free(old.leaves);
}

/* ---- interface ---- */

/* Turns the position after a leaf's last item into the first position of the next leaf. */
static struct order_position normalize_position(const struct row_order *order,
                                                struct order_position position)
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
    heap_free(order->queue);
    *order = (struct row_order){0};
}

void row_order_add(struct row_order *order, struct row *row)
{
    ARRAY_RESERVE(order->queue, order->queue_count, order->queue_capacity, PASS_KEYS_MIN);
    row->queued_at = (uint16_t)order->queue_count;
    order->queue[order->queue_count++] = item_of(row_key(row), row);
    if (order->queue_count == QUEUE_MAX) {
        row_order_merge(order);
    }
}

void row_order_replace(struct row_order *order, const struct row *old, struct row *row)
{
    if (old->queued_at < order->queue_count && order->queue[old->queued_at].row == old) {
        row->queued_at = old->queued_at;
        order->queue[row->queued_at].row = row;
        return;
    }
    const struct order_item item = item_of(row_key(row), row);
    const struct order_position at = locate_key(order, &item, row_key(row));
    Q_CHECK(row_order_at(order, at) == old);
    set_item(order, at, item);
}

void row_order_merge(struct row_order *order)
{
    if (order->queue_count == 0) {
        return;
    }
    if (order->leaf_count == 0 ||
        order->queue_count >= PASS_KEYS_MIN + order->leaf_count / PASS_LEAVES_PER_KEY) {
        merge_in_one_pass(order);
    } else {
        for (size_t i = 0; i < order->queue_count; i++) {
            insert_item(order, order->queue[i]);
        }
    }
    order->count += order->queue_count;
    heap_free(order->queue);
    order->queue = NULL;
    order->queue_count = 0;
    order->queue_capacity = 0;
}

struct order_position row_order_seek(const struct row_order *order, struct bytes key)
{
    const struct order_item wanted = item_of(key, NULL);
    return normalize_position(order, locate_key(order, &wanted, key));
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
    return normalize_position(order, position);
}

size_t row_order_size(const struct row_order *order)
{
    /* A queued key counts as what it will take in a leaf. */
    const size_t leaves = order->leaf_count + (order->queue_count + SPLIT_ITEMS - 1) / SPLIT_ITEMS;
    return leaves * sizeof(struct order_leaf) +
           order->leaf_capacity * (sizeof(struct order_item) + sizeof(struct order_leaf *));
}
