#include "base/os/radix_sort.h"

#include "base/min_max.h"
#include "base/os/buf.h"
#include "base/os/heap.h"

#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#define DIGIT_BITS 8
#define BUCKETS    (1u << DIGIT_BITS)
/* Up to this many items are sorted by insertion. */
#define FEW_ITEMS 16
/* Items between two calls of the observer. */
#define STEP_ITEMS ((size_t)4096)

struct range {
    uint8_t *items;
    size_t count;
};

struct sorting {
    struct buf unsorted; /* A stack of struct range. */
    uint8_t *scratch;    /* As large as the items. */
    size_t size;
    int (*break_tie)(const void *, const void *);
    struct sort_observer observer; /* Zeroed = none. */
    size_t unreported;
    bool is_abandoned;
};

/* Counts items. Returns false once the sort is abandoned. */
static inline bool goes_on(struct sorting *sorting, size_t count)
{
    sorting->unreported += count;
    if (sorting->unreported >= STEP_ITEMS) {
        const struct sort_observer *observer = &sorting->observer;
        sorting->is_abandoned =
            sorting->is_abandoned || (observer->goes_on != NULL &&
                                      !observer->goes_on(observer->context, sorting->unreported));
        sorting->unreported = 0;
    }
    return !sorting->is_abandoned;
}

/* Copies the first `count` items of the scratch memory. */
static void copy_back(struct sorting *sorting, uint8_t *items, size_t count)
{
    for (size_t done = 0; done < count; done += STEP_ITEMS) {
        const size_t step = min_u64(count - done, STEP_ITEMS);
        memcpy(items + done * sorting->size, sorting->scratch + done * sorting->size,
               step * sorting->size);
        (void)goes_on(sorting, step); /* A partial copy would lose items. */
    }
}

static uint64_t prefix_of(const uint8_t *item)
{
    uint64_t prefix = 0;
    memcpy(&prefix, item, sizeof prefix);
    return prefix;
}

static bool is_before(const struct sorting *sorting, const uint8_t *a, const uint8_t *b)
{
    return prefix_of(a) != prefix_of(b) || sorting->break_tie == NULL
               ? prefix_of(a) < prefix_of(b)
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
        (void)goes_on(sorting, range.count); /* The caller checks. */
    } else {
        buf_append(&sorting->unsorted, bytes_of(&range, sizeof range));
    }
}

/* Merges the sorted runs [0, middle) and [middle, count) of items with equal prefixes. */
static void merge_runs(struct sorting *sorting, uint8_t *items, size_t middle, size_t count)
{
    const size_t size = sorting->size;
    size_t left = 0;
    size_t right = middle;
    size_t merged = 0;
    for (; left < middle && goes_on(sorting, 1); merged++) {
        const bool takes_right =
            right < count && sorting->break_tie(items + right * size, items + left * size) < 0;
        memcpy(sorting->scratch + merged * size, items + (takes_right ? right++ : left++) * size,
               size);
    }
    if (left == middle) {
        copy_back(sorting, items, merged); /* The rest of the right run is in place. */
    }
}

/* Sorts items with equal prefixes. qsort cannot be observed, so it gets only short runs. */
static void sort_ties(struct sorting *sorting, uint8_t *items, size_t count)
{
    const size_t size = sorting->size;
    for (size_t first = 0; first < count && goes_on(sorting, min_u64(count, STEP_ITEMS));
         first += STEP_ITEMS) {
        qsort(items + first * size, min_u64(count - first, STEP_ITEMS), size, sorting->break_tie);
    }
    for (size_t run = STEP_ITEMS; run < count; run *= 2) {
        for (size_t first = 0; first + run < count; first += 2 * run) {
            merge_runs(sorting, items + first * size, run, min_u64(count - first, 2 * run));
        }
    }
}

/* Distributes the items by the highest digit in which their prefixes differ. */
static void split_by_digit(struct sorting *sorting, uint8_t *items, size_t count)
{
    const size_t size = sorting->size;
    uint64_t differing = 0;
    for (size_t i = 1; i < count && goes_on(sorting, 1); i++) {
        differing |= prefix_of(items) ^ prefix_of(items + i * size);
    }
    if (differing == 0) {
        sort_ties(sorting, items, sorting->break_tie != NULL ? count : 0);
        return;
    }
    const int width = 64 - __builtin_clzll(differing);
    const int shift = width > DIGIT_BITS ? width - DIGIT_BITS : 0;
    size_t places[BUCKETS + 1] = {0}; /* Where each bucket's next item goes. */
    for (size_t i = 0; i < count && goes_on(sorting, 1); i++) {
        places[(prefix_of(items + i * size) >> shift) % BUCKETS + 1]++;
    }
    for (size_t bucket = 1; bucket < BUCKETS; bucket++) {
        places[bucket] += places[bucket - 1];
    }
    for (size_t i = 0; i < count && goes_on(sorting, 1); i++) {
        const uint8_t *item = items + i * size;
        memcpy(sorting->scratch + places[(prefix_of(item) >> shift) % BUCKETS]++ * size, item,
               size);
    }
    if (sorting->is_abandoned) {
        return;
    }
    copy_back(sorting, items, count);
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
    radix_sort_observed(items, count, size, break_tie, (struct sort_observer){0});
}

void radix_sort_observed(void *items,
                         size_t count,
                         size_t size,
                         int (*break_tie)(const void *, const void *),
                         struct sort_observer observer)
{
    if (count < 2) {
        return;
    }
    struct sorting sorting = {.scratch = heap_alloc_raw(count * size),
                              .size = size,
                              .break_tie = break_tie,
                              .observer = observer};
    struct range range = {items, count};
    sort_or_push(&sorting, range);
    while (buf_size(&sorting.unsorted) > 0 && !sorting.is_abandoned) {
        const size_t rest = buf_size(&sorting.unsorted) - sizeof range;
        memcpy(&range, buf_bytes(&sorting.unsorted).data + rest, sizeof range);
        buf_chop_to(&sorting.unsorted, rest);
        split_by_digit(&sorting, range.items, range.count);
    }
    buf_deinit(&sorting.unsorted);
    heap_free(sorting.scratch);
}
