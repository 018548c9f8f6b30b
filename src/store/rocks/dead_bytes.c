#include "store/rocks/dead_bytes.h"

#include "base/cursor.h"
#include "base/hash.h"
#include "base/min_max.h"
#include "base/os/heap.h"

#include <stdio.h>

#define ROW_SIZE 32 /* First, last, size, and the hash of these. */

uint64_t dead_bytes_prefix_of(struct bytes key)
{
    uint64_t prefix = 0;
    for (size_t i = 0; i < DEAD_PREFIX_SIZE; i++) {
        prefix = prefix << 8 | (i < key.size ? key.data[i] : 0);
    }
    return prefix;
}

struct dead_bounds dead_bytes_bounds_of(const struct dead_range *range)
{
    struct dead_bounds bounds;
    memset(bounds.to, UINT8_MAX, sizeof bounds.to);
    for (size_t i = 0; i < DEAD_PREFIX_SIZE; i++) {
        const size_t shift = 8 * (DEAD_PREFIX_SIZE - 1 - i);
        bounds.from[i] = (uint8_t)(range->first >> shift);
        bounds.to[i] = (uint8_t)(range->last >> shift);
    }
    return bounds;
}

void dead_bytes_add(struct dead_bytes *garbage, struct dead_range range)
{
    size_t from = 0;
    while (from < garbage->count && garbage->ranges[from].last < range.first) {
        from++;
    }
    size_t to = from;
    for (; to < garbage->count && garbage->ranges[to].first <= range.last; to++) {
        const struct dead_range *old = &garbage->ranges[to];
        range.first = old->first < range.first ? old->first : range.first;
        range.last = old->last > range.last ? old->last : range.last;
        range.size += old->size;
    }
    if (to == from) {
        garbage->ranges = heap_realloc(garbage->ranges, (garbage->count + 1) * sizeof range);
    }
    memmove(&garbage->ranges[from + 1], &garbage->ranges[to], (garbage->count - to) * sizeof range);
    garbage->ranges[from] = range;
    garbage->count = garbage->count + 1 - (to - from);
}

uint64_t dead_bytes_remove(struct dead_bytes *garbage, struct dead_range range)
{
    uint64_t before = 0;
    size_t kept = 0;
    for (size_t i = 0; i < garbage->count; i++) {
        struct dead_range old = garbage->ranges[i];
        if (old.first <= range.last && old.last >= range.first) {
            const uint64_t taken = min_u64(old.size, range.size);
            before += old.size;
            old.size -= taken;
            range.size -= taken;
        }
        if (old.size > 0) {
            garbage->ranges[kept++] = old;
        }
    }
    garbage->count = kept;
    return before;
}

uint64_t dead_bytes_size(const struct dead_bytes *garbage)
{
    uint64_t size = 0;
    for (size_t i = 0; i < garbage->count; i++) {
        size += garbage->ranges[i].size;
    }
    return size;
}

void dead_bytes_deinit(struct dead_bytes *garbage)
{
    heap_free(garbage->ranges);
    *garbage = (struct dead_bytes){0};
}

void dead_bytes_load(struct dead_bytes *garbage, const char *path)
{
    FILE *file = fopen(path, "rbe");
    if (file == NULL) {
        return;
    }
    uint8_t row[ROW_SIZE];
    while (fread(row, sizeof row, 1, file) == 1) {
        struct reader r = reader_of(bytes_of(row, sizeof row));
        struct dead_range range;
        range.first = read_u64(&r);
        range.last = read_u64(&r);
        range.size = read_u64(&r);
        if (read_u64(&r) == hash_bytes(bytes_of(row, ROW_SIZE - 8)) && range.first <= range.last) {
            dead_bytes_add(garbage, range);
        }
    }
    (void)fclose(file); /* Nothing was written. */
}

void dead_bytes_save(const struct dead_bytes *garbage, const char *path)
{
    FILE *file = garbage->count > 0 ? fopen(path, "wbe") : NULL;
    if (file == NULL) {
        (void)remove(path);
        return;
    }
    for (size_t i = 0; i < garbage->count; i++) {
        uint8_t row[ROW_SIZE];
        struct writer w = writer_of(row, sizeof row);
        write_u64(&w, garbage->ranges[i].first);
        write_u64(&w, garbage->ranges[i].last);
        write_u64(&w, garbage->ranges[i].size);
        write_u64(&w, hash_bytes(bytes_of(row, ROW_SIZE - 8)));
        (void)fwrite(row, sizeof row, 1, file);
    }
    (void)fclose(file);
}
