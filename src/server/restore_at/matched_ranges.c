#include "server/restore_at/matched_ranges.h"

#include "base/os/buf.h"
#include "base/os/heap_array.h"

struct matched_range {
    struct buf from; /* Owned. */
    struct rows_match match;
};

/* The number of ranges that begin at or before the key. */
static size_t count_up_to(const struct matched_ranges *ranges, struct bytes key)
{
    return LOWER_BOUND(i, ranges->count,
                       bytes_compare(buf_bytes(&ranges->items[i].from), key) <= 0);
}

/* Makes a range begin at the key, and returns that range's index. */
static size_t split_at(struct matched_ranges *ranges, struct bytes key)
{
    const size_t at = count_up_to(ranges, key);
    if (at > 0 && bytes_equal(buf_bytes(&ranges->items[at - 1].from), key)) {
        return at - 1;
    }
    struct matched_range range = {0};
    if (at > 0) {
        range.match = ranges->items[at - 1].match;
    }
    buf_append(&range.from, key);
    ARRAY_RESIZE(ranges->items, ranges->count + 1);
    ARRAY_INSERT(ranges->items, ranges->count, at, range);
    return at;
}

void matched_ranges_add(struct matched_ranges *ranges,
                        struct bytes from,
                        struct bytes to,
                        struct rows_match match)
{
    const size_t first = split_at(ranges, from);
    const size_t end = split_at(ranges, to);
    ranges->items[first].match = match;
    for (size_t i = first + 1; i < end; i++) {
        buf_deinit(&ranges->items[i].from);
    }
    ARRAY_REMOVE(ranges->items, ranges->count, first + 1, end - first - 1);
}

struct rows_match *matched_ranges_find(struct matched_ranges *ranges, struct bytes key)
{
    const size_t count = count_up_to(ranges, key);
    return count > 0 ? &ranges->items[count - 1].match : NULL;
}

void matched_ranges_deinit(struct matched_ranges *ranges)
{
    for (size_t i = 0; i < ranges->count; i++) {
        buf_deinit(&ranges->items[i].from);
    }
    heap_free(ranges->items);
    *ranges = (struct matched_ranges){0};
}
