#include "store/cache/gaps.h"

#include "base/min_max.h"
#include "base/os/heap_array.h"

/* Writes between two searches for unused gaps. */
#define SWEEP_WRITES 4096

/* The index of the first gap that ends after the key. */
static size_t find_gap(const struct gaps *gaps, struct bytes key)
{
    return LOWER_BOUND(i, gaps->count, bytes_compare(gaps->sorted[i]->to, key) <= 0);
}

static bool starts_by(const struct gaps *gaps, size_t index, struct bytes key)
{
    return index < gaps->count && bytes_compare(gaps->sorted[index]->from, key) <= 0;
}

static size_t size_of(const struct gap *gap)
{
    return sizeof *gap + gap->from.size + gap->to.size;
}

/* Inserts a copy of `model` and its keys, unless its range is empty. */
static void insert_at(struct gaps *gaps, size_t index, const struct gap *model)
{
    if (bytes_compare(model->from, model->to) >= 0) {
        return;
    }
    struct gap *gap = heap_alloc_raw(size_of(model));
    *gap = *model;
    gap->to.data = memcpy(gap->keys, model->to.data, model->to.size);
    gap->from.data = gap->keys + model->to.size;
    if (model->from.size > 0) {
        memcpy(gap->keys + model->to.size, model->from.data, model->from.size);
    }
    ARRAY_RESIZE(gaps->sorted, gaps->count + 1);
    ARRAY_INSERT(gaps->sorted, gaps->count, index, gap);
    gaps->size += size_of(gap);
}

static void remove_at(struct gaps *gaps, size_t index)
{
    gaps->size -= size_of(gaps->sorted[index]);
    heap_free(gaps->sorted[index]);
    ARRAY_REMOVE(gaps->sorted, gaps->count, index, 1);
}

static void evict_gaps(struct gaps *gaps)
{
    while (gaps->size > GAPS_SIZE_MAX) {
        size_t oldest = 0;
        for (size_t i = 1; i < gaps->count; i++) {
            oldest = gaps->sorted[i]->used_at < gaps->sorted[oldest]->used_at ? i : oldest;
        }
        remove_at(gaps, oldest);
    }
}

/* Merges the range with the gaps that it overlaps or touches. */
static void add_gap(struct gaps *gaps, struct bytes from, struct bytes to, uint64_t row_count)
{
    struct gap merged = {
        .from = from, .to = to, .row_count = row_count, .used_at = gaps->write_count};
    size_t first = find_gap(gaps, from);
    first -= first > 0 && bytes_equal(gaps->sorted[first - 1]->to, from);
    size_t end = first;
    for (; starts_by(gaps, end, to); end++) {
        const struct gap *gap = gaps->sorted[end];
        merged.from = bytes_compare(gap->from, from) < 0 ? gap->from : merged.from;
        merged.to = bytes_compare(gap->to, to) > 0 ? gap->to : merged.to;
        /* Take the maximum, not the sum: when a put splits a gap, both parts keep the row count of
         * the whole gap. */
        merged.row_count = max_u64(merged.row_count, gap->row_count + row_count);
    }
    insert_at(gaps, end, &merged);
    while (end > first) {
        remove_at(gaps, --end);
    }
    evict_gaps(gaps);
}

/* The smallest key after `key`. */
static void set_successor(struct buf *out, struct bytes key)
{
    buf_clear(out);
    buf_append(out, key);
    buf_append_uint(out, 0, 1);
}

void gaps_clear(struct gaps *gaps)
{
    while (gaps->count > 0) {
        remove_at(gaps, gaps->count - 1);
    }
    heap_free(gaps->sorted);
    gaps->sorted = NULL;
    gaps->version++;
}

void gaps_note_put(struct gaps *gaps, struct bytes key)
{
    const size_t index = find_gap(gaps, key);
    if (!starts_by(gaps, index, key)) {
        return;
    }
    const struct gap *gap = gaps->sorted[index];
    if (gap->part != GAP_HEAD) {
        struct buf after = {0};
        set_successor(&after, key);
        insert_at(
            gaps, index + 1,
            &(struct gap){buf_bytes(&after), gap->to, GAP_TAIL, gap->row_count, gap->used_at});
        buf_deinit(&after);
    }
    if (gap->part != GAP_TAIL) {
        insert_at(gaps, index + 1,
                  &(struct gap){gap->from, key, GAP_HEAD, gap->row_count, gap->used_at});
    }
    remove_at(gaps, index);
}

void gaps_age(struct gaps *gaps, size_t write_count)
{
    gaps->write_count += write_count;
    evict_gaps(gaps);
    if (gaps->write_count < gaps->sweep_at) {
        return;
    }
    gaps->sweep_at = gaps->write_count + SWEEP_WRITES;
    for (size_t i = gaps->count; i > 0; i--) {
        const struct gap *gap = gaps->sorted[i - 1];
        if (gaps->write_count - gap->used_at > GAP_WRITES_PER_ROW * gap->row_count) {
            remove_at(gaps, i - 1);
        }
    }
}

static bool is_current(const struct gap_scan *scan)
{
    return scan->version == scan->gaps->version;
}

void gap_scan_restart(struct gap_scan *scan, struct bytes from)
{
    buf_clear(&scan->since);
    buf_append(&scan->since, from);
    scan->skipped = 0;
    scan->has_jumped = false;
}

struct bytes gap_scan_jump(struct gap_scan *scan, struct bytes key)
{
    struct gaps *gaps = scan->gaps;
    const size_t index = is_current(scan) ? find_gap(gaps, key) : gaps->count;
    if (!starts_by(gaps, index, key)) {
        return (struct bytes){0};
    }
    scan->has_jumped = true;
    gaps->sorted[index]->used_at = gaps->write_count;
    return gaps->sorted[index]->to;
}

struct bytes gap_scan_next_gap(const struct gap_scan *scan, struct bytes key)
{
    const struct gaps *gaps = scan->gaps;
    size_t index = is_current(scan) ? find_gap(gaps, key) : gaps->count;
    index += starts_by(gaps, index, key);
    return index < gaps->count ? gaps->sorted[index]->from : (struct bytes){0};
}

void gap_scan_reach(struct gap_scan *scan, struct bytes key)
{
    if (!is_current(scan)) {
        return;
    }
    const uint64_t rows_min = scan->gaps->rows_min > 0 ? scan->gaps->rows_min : GAP_ROWS_MIN;
    if (scan->skipped >= (scan->has_jumped ? 1 : rows_min) &&
        bytes_compare(buf_bytes(&scan->since), key) < 0) {
        add_gap(scan->gaps, buf_bytes(&scan->since), key, scan->skipped);
    }
    set_successor(&scan->since, key);
    scan->skipped = 0;
    scan->has_jumped = false;
}
