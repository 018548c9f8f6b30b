#include "base/os/radix_sort.h"

#include "base/os/buf.h"
#include "base/os/heap.h"

#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#define DIGIT_BITS 8
#define BUCKETS    (1u << DIGIT_BITS)
/* Up to this many items are sorted by insertion. */
#define FEW_ITEMS 16

struct range {
    uint8_t *items;
    size_t count;
};

struct sorting {
    struct buf unsorted; /* A stack of struct range. */
    uint8_t *scratch;    /* As large as the items. */
    size_t size;
    int (*break_tie)(const void *, const void *);
};

static uint64_t prefix_of(const uint8_t *item)
{
    uint64_t prefix = 0;
    memcpy(&prefix, item, sizeof prefix);
    return prefix;
}

static bool is_before(const struct sorting *sorting, const uint8_t *a, const uint8_t *b)
{
    return prefix_of(a) != prefix_of(b) ? prefix_of(a) < prefix_of(b)
                                        : sorting->break_tie(a, b) < 0;
}

static void sort_few(const struct sorting *sorting, uint8_t *items, size_t count)
{
    const size_t size = sorting->size;
    for (uint8_t *next = items + size; next < items + count * size; next += size) {
        uint8_t *at = next;
        while (at > items && is_before(sorting, next, at - size)) {
            at -= size;
        }
        if (at != next) {
            memcpy(sorting->scratch, next, size);
            memmove(at + size, at, (size_t)(next - at));
            memcpy(at, sorting->scratch, size);
        }
    }
}

static void sort_or_push(struct sorting *sorting, struct range range)
{
    if (range.count <= FEW_ITEMS) {
        sort_few(sorting, range.items, range.count);
    } else {
        buf_append(&sorting->unsorted, bytes_of(&range, sizeof range));
    }
}

/* Distributes the items by the highest digit in which their prefixes differ. */
static void split_by_digit(struct sorting *sorting, uint8_t *items, size_t count)
{
    const size_t size = sorting->size;
    uint64_t differing = 0;
    for (size_t i = 1; i < count; i++) {
        differing |= prefix_of(items) ^ prefix_of(items + i * size);
    }
    if (differing == 0) {
        qsort(items, count, size, sorting->break_tie);
        return;
    }
    const int width = 64 - __builtin_clzll(differing);
    const int shift = width > DIGIT_BITS ? width - DIGIT_BITS : 0;
    size_t places[BUCKETS + 1] = {0}; /* Where each bucket's next item goes. */
    for (size_t i = 0; i < count; i++) {
        places[(prefix_of(items + i * size) >> shift) % BUCKETS + 1]++;
    }
    for (size_t bucket = 1; bucket < BUCKETS; bucket++) {
        places[bucket] += places[bucket - 1];
    }
    for (size_t i = 0; i < count; i++) {
        const uint8_t *item = items + i * size;
        memcpy(sorting->scratch + places[(prefix_of(item) >> shift) % BUCKETS]++ * size, item,
               size);
    }
    memcpy(items, sorting->scratch, count * size);
    for (size_t bucket = 0, first = 0; bucket < BUCKETS; first = places[bucket++]) {
        if (places[bucket] - first > 1) {
            sort_or_push(sorting, (struct range){items + first * size, places[bucket] - first});
        }
    }
}

void radix_sort(void *items,
                size_t count,
                size_t size,
                int (*break_tie)(const void *, const void *))
{
    if (count < 2) {
        return;
    }
    struct sorting sorting = {
        .scratch = heap_alloc_raw(count * size), .size = size, .break_tie = break_tie};
    struct range range = {items, count};
    sort_or_push(&sorting, range);
    while (buf_size(&sorting.unsorted) > 0) {
        const size_t rest = buf_size(&sorting.unsorted) - sizeof range;
        memcpy(&range, buf_bytes(&sorting.unsorted).data + rest, sizeof range);
        buf_chop_to(&sorting.unsorted, rest);
        split_by_digit(&sorting, range.items, range.count);
    }
    buf_deinit(&sorting.unsorted);
    heap_free(sorting.scratch);
}
