#include "store/cache/memtable.h"

#include "base/check.h"
#include "base/inline.h"
#include "base/os/heap.h"

/* Rows that are sampled to estimate the size of a range. */
#define SAMPLES_MAX 1024

#define RANGE_SAMPLES_MAX 64

struct memtable {
    struct row_cache *cache;
    struct row_order written;
    struct row_order ranges; /* Deleted, disjoint: a row's key is the end, its value the start. */
    struct buf retired;      /* Owned: pointers to its rows that are not in the cache's hash. */
    size_t retired_size;
    size_t rows_size; /* Includes the rows in `retired`. */
    size_t written_size;
    size_t rewritten_count;
    uint64_t first_epoch;
    uint64_t epoch;
    uint64_t written_epoch; /* Of its last write. */
    /* The next row for memtable_move_rows to copy into the row cache's slabs. */
    struct order_position moved_to;
    size_t moved_count; /* Rows before `moved_to`. */
    size_t hold_count;  /* Reference count, including the creator's reference. */
    bool is_sealed;
};

/* ---- writing ---- */

static bool may_be_read(const struct memtable *memtable, const struct row *row)
{
    return memtable->hold_count > 1 && row_epoch(row) < memtable->epoch;
}

void memtable_retire(struct memtable *memtable, struct row *row)
{
    buf_append(&memtable->retired, bytes_of((const void *)&row, sizeof(struct row *)));
    memtable->retired_size += row_size(row);
}

/* Puts `row` into the layer in place of `old`, which may be NULL. `owner` is the layer of `old`, or
 * NULL. `old` is freed, unless it belongs to an older layer or a reader may still need it. */
Q_NOINLINE static void replace(struct memtable *memtable,
                               struct row *row,
                               struct row *old,
                               struct memtable *owner)
{
    const bool is_needed = owner != NULL && (owner != memtable || may_be_read(memtable, old));
    if (owner == memtable) {
        row->older = is_needed ? old : old->older;
        row_order_replace(&memtable->written, old, row);
    } else {
        row_order_add(&memtable->written, row);
    }
    memtable->rows_size += row_size(row);
    if (is_needed) {
        memtable_retire(owner, old);
    } else if (old != NULL) {
        memtable->rows_size -= owner == memtable ? row_size(old) : 0;
        row_cache_free(memtable->cache, old);
    }
}

/* Whether a write may overwrite the row where it lies, if no reader needs the old value. */
static bool can_reuse(const struct row *row, size_t value_size)
{
    return row->pin_count == 0 && row->slab_position == 0 &&
           (row->value_size == value_size || row_size(row) == row_size_with(row, value_size));
}

/* The first deleted range that ends above the key; NULL = none. */
static const struct row *range_above(const struct memtable *memtable, struct bytes key)
{
    const struct row_order *ranges = &memtable->ranges;
    const struct order_position position = row_order_seek(ranges, key);
    const struct row *range = row_order_at(ranges, position);
    return range != NULL && bytes_equal(row_key(range), key)
               ? row_order_at(ranges, row_order_next(ranges, position))
               : range;
}

/* Adds only the parts of [from, to) that no earlier range covers, so that earlier ranges keep their
 * epochs. */
static void hide_range(struct memtable *memtable, struct bytes from, struct bytes to)
{
    while (bytes_compare(from, to) < 0) {
        const struct row *next = range_above(memtable, from);
        const bool overlaps = next != NULL && bytes_compare(row_value(next), to) < 0;
        const struct bytes gap_end = overlaps ? row_value(next) : to;
        if (bytes_compare(from, gap_end) < 0) {
            struct row *range = row_cache_new_fixed_row(memtable->cache, gap_end, from.size);
            row_set(range, ROW_TOMBSTONE, from, memtable->epoch);
            row_order_add(&memtable->ranges, range);
            row_order_merge(&memtable->ranges);
            memtable->rows_size += row_size(range);
            memtable_retire(memtable, range);
        }
        from = overlaps ? row_key(next) : to;
    }
}

/* The version of a row that an epoch sees; NULL = none. */
static const struct row *row_in_epoch(const struct row *row, uint64_t epoch)
{
    while (row != NULL && row_epoch(row) > epoch) {
        row = row->older;
    }
    return row;
}

/* Moves on to the first key that had a row in the cursor's epoch. */
static void skip_to_visible_row(struct memtable_cursor *cursor)
{
    const struct row_order *order = &cursor->memtable->written;
    cursor->key_count = order->count;
    for (;; cursor->position = row_order_next(order, cursor->position)) {
        const struct row *newest = row_order_at(order, cursor->position);
        cursor->row = row_in_epoch(newest, cursor->epoch);
        if (newest == NULL || cursor->row != NULL) {
            return;
        }
    }
}

/* ---- interface ---- */

struct memtable *memtable_new(struct row_cache *cache, struct memtable *previous)
{
    struct memtable *memtable = heap_alloc(sizeof *memtable);
    memtable->cache = cache;
    memtable->hold_count = 1;
    if (previous != NULL) {
        row_order_merge(&previous->written);
        previous->is_sealed = true;
        memtable->first_epoch = previous->epoch + 1;
    }
    memtable->epoch = memtable->first_epoch;
    return memtable;
}

void memtable_hold(struct memtable *memtable)
{
    row_order_merge(&memtable->written);
    memtable->hold_count++;
    memtable->epoch += !memtable->is_sealed;
}

void memtable_release(struct memtable *memtable)
{
    Q_CHECK(memtable->hold_count > 0);
    if (--memtable->hold_count > 0) {
        return;
    }
    row_cache_bury(memtable->cache, buf_bytes(&memtable->retired), memtable->retired_size);
    buf_deinit(&memtable->retired);
    row_order_deinit(&memtable->written);
    row_order_deinit(&memtable->ranges);
    heap_free(memtable);
}

uint64_t memtable_epoch(const struct memtable *memtable)
{
    return memtable->epoch;
}

bool memtable_changed_after(const struct memtable *memtable, uint64_t epoch)
{
    return memtable->written_epoch > epoch;
}

bool memtable_has(const struct memtable *memtable, const struct row *row)
{
    return row_was_written(row) && row_epoch(row) >= memtable->first_epoch &&
           row_epoch(row) <= memtable->epoch;
}

void memtable_put(struct memtable *memtable,
                  const struct engine_operation *operation,
                  uint64_t hash,
                  struct row_slot *slot,
                  struct memtable *owner)
{
    const struct bytes key = operation->key;
    const bool is_put = operation->kind == ENGINE_PUT;
    const struct bytes value = is_put ? operation->value : (struct bytes){0};
    struct row *old = slot->row;
    const bool is_again = owner == memtable;
    memtable->written_epoch = memtable->epoch;
    memtable->written_size += key.size + value.size;
    memtable->written_size -= is_again ? old->key_size + old->value_size : 0;
    memtable->rewritten_count += is_again && !old->is_rewritten;
    const bool fits = old != NULL && (owner == NULL || (is_again && !may_be_read(memtable, old))) &&
                      can_reuse(old, value.size);
    row_cache_uncount(memtable->cache, row_slot_total(slot));
    struct row *row = fits ? old : row_cache_new_fixed_row(memtable->cache, key, value.size);
    row_set(row, is_put ? ROW_VALUE : ROW_TOMBSTONE, value, memtable->epoch);
    row->is_rewritten = is_again;
    row->is_used = old != NULL && old->kind != ROW_ABSENT;
    row_cache_put(memtable->cache, slot, hash, row);
    if (!fits) {
        replace(memtable, row, old, owner);
    } else if (!is_again) {
        row->older = NULL;
        replace(memtable, row, NULL, NULL);
    }
}

/* A stored range hides only rows that are older than the layer. So the layer's own rows in the
 * range are turned into tombstones. */
Q_NOINLINE void memtable_delete_range(struct memtable *memtable, struct bytes from, struct bytes to)
{
    struct row_order *order = &memtable->written;
    row_order_merge(order);
    for (struct order_position at = row_order_seek(order, from);; at = row_order_next(order, at)) {
        const struct row *row = row_order_at(order, at);
        if (row == NULL || bytes_compare(row_key(row), to) >= 0) {
            break;
        }
        if (row->kind == ROW_VALUE) {
            const struct engine_operation removal = {.kind = ENGINE_DELETE, .key = row_key(row)};
            const uint64_t hash = row_cache_hash(memtable->cache, removal.key);
            memtable_put(memtable, &removal, hash,
                         row_cache_find(memtable->cache, hash, removal.key), memtable);
        }
    }
    hide_range(memtable, from, to);
    memtable->written_epoch = memtable->epoch;
}

bool memtable_has_ranges(const struct memtable *memtable)
{
    return memtable->ranges.count > 0;
}

uint64_t memtable_ranges_size(const struct memtable *memtable, range_size_fn size_of, void *context)
{
    const struct row_order *ranges = &memtable->ranges;
    /* An odd stride samples both of the two ranges that each FLUSHDB deletes. */
    const size_t stride = (ranges->count / RANGE_SAMPLES_MAX + 1) | 1;
    uint64_t size = ranges->count;
    struct order_position at = {0};
    for (size_t i = 0; i < ranges->count; i++, at = row_order_next(ranges, at)) {
        if (i % stride == 0) {
            const struct row *range = row_order_at(ranges, at);
            size += stride * size_of(context, row_value(range), row_key(range));
        }
    }
    return size;
}

bool memtable_hides(const struct memtable *memtable, const struct row *row)
{
    const bool is_older = row_epoch(row) < memtable->first_epoch ||
                          (!row_was_written(row) && row_epoch(row) <= memtable->epoch);
    return is_older && memtable_hides_until(memtable, row_key(row), MEMTABLE_NOW).size > 0;
}

struct bytes memtable_hides_until(const struct memtable *memtable, struct bytes key, uint64_t epoch)
{
    const struct row *range = memtable->ranges.count > 0 ? range_above(memtable, key) : NULL;
    const bool hides =
        range != NULL && row_epoch(range) <= epoch && bytes_compare(row_value(range), key) <= 0;
    return hides ? row_key(range) : (struct bytes){0};
}

const struct row *memtable_find(const struct memtable *memtable, uint64_t epoch, struct bytes key)
{
    const struct row_order *order = &memtable->written;
    const struct row *row = row_order_at(order, row_order_seek(order, key));
    return row != NULL && bytes_equal(row_key(row), key) ? row_in_epoch(row, epoch) : NULL;
}

struct memtable_cursor memtable_seek(const struct memtable *memtable,
                                     uint64_t epoch,
                                     struct bytes from)
{
    struct memtable_cursor cursor = {
        .memtable = memtable, .epoch = epoch, .position = row_order_seek(&memtable->written, from)};
    skip_to_visible_row(&cursor);
    return cursor;
}

void memtable_next(struct memtable_cursor *cursor)
{
    const struct row_order *order = &cursor->memtable->written;
    Q_CHECK(cursor->row != NULL);
    if (cursor->key_count != order->count) {
        cursor->position = row_order_seek(order, row_key(cursor->row));
    }
    cursor->position = row_order_next(order, cursor->position);
    skip_to_visible_row(cursor);
}

int memtable_copy_to(const struct memtable *memtable, struct engine *engine)
{
    const struct row_order *ranges = &memtable->ranges;
    const struct row_order *written = &memtable->written;
    Q_CHECK(written->queue_count == 0); /* Queued rows would be left out. */
    struct engine_operation *operations =
        heap_alloc_raw((ranges->count + written->count + 1) * sizeof *operations);
    size_t count = 0;
    /* Ranges first: rows within them are newer. */
    struct order_position at = {0};
    for (size_t i = 0; i < ranges->count; i++, at = row_order_next(ranges, at)) {
        const struct row *range = row_order_at(ranges, at);
        operations[count++] =
            (struct engine_operation){ENGINE_DELETE_RANGE, row_value(range), row_key(range)};
    }
    at = (struct order_position){0};
    for (size_t i = 0; i < written->count; i++, at = row_order_next(written, at)) {
        const struct row *row = row_order_at(written, at);
        if (row->kind == ROW_VALUE) {
            operations[count++] =
                (struct engine_operation){ENGINE_PUT, row_key(row), row_value(row)};
        } else if (memtable_hides_until(memtable, row_key(row), MEMTABLE_NOW).size == 0) {
            operations[count++] =
                (struct engine_operation){.kind = ENGINE_DELETE, .key = row_key(row)};
        }
    }
    const int err = engine->ops->write(engine, operations, count);
    heap_free(operations);
    return err;
}

bool memtable_is_shared(const struct memtable *memtable)
{
    return memtable->hold_count > 1;
}

bool memtable_is_spent(const struct memtable *memtable)
{
    return !memtable_is_shared(memtable) && (!memtable->cache->options.uses_slabs ||
                                             memtable->moved_count == memtable->written.count);
}

void memtable_move_rows(struct memtable *memtable)
{
    Q_CHECK(memtable->is_sealed && !memtable_is_shared(memtable));
    const struct row_order *order = &memtable->written;
    const struct row *rows[ROW_MOVE_BATCH];
    size_t count = 0;
    for (; count < ROW_MOVE_BATCH && memtable->moved_count < order->count; count++) {
        rows[count] = row_order_at(order, memtable->moved_to);
        __builtin_prefetch(rows[count]);
        memtable->moved_to = row_order_next(order, memtable->moved_to);
        memtable->moved_count++;
    }
    memtable->rows_size -= row_cache_move_rows(memtable->cache, rows, count);
}

void memtable_skip_moves(struct memtable *memtable)
{
    memtable->moved_count = memtable->written.count;
}

bool memtable_is_dirty(const struct memtable *memtable)
{
    return memtable_key_count(memtable) + memtable->ranges.count > 0;
}

size_t memtable_key_count(const struct memtable *memtable)
{
    return memtable->written.count + memtable->written.queue_count;
}

size_t memtable_rewritten_count(const struct memtable *memtable)
{
    return memtable->rewritten_count;
}

size_t memtable_written_size(const struct memtable *memtable)
{
    return memtable->written_size;
}

size_t memtable_size_of(struct memtable *memtable, struct bytes from, struct bytes to)
{
    struct row_order *order = &memtable->written;
    row_order_merge(order);
    const struct order_position end = row_order_seek(order, to);
    struct order_position at = row_order_seek(order, from);
    /* A leaf has under 64 rows. */
    const size_t stride = (end.leaf - at.leaf) * 64 / SAMPLES_MAX + 1;
    size_t size = 0;
    for (size_t i = 0; at.leaf != end.leaf || at.item != end.item; i++) {
        if (i % stride == 0) {
            const struct row *row = row_order_at(order, at);
            size += ((size_t)row->key_size + row->value_size) * stride;
        }
        at = row_order_next(order, at);
    }
    return size < memtable->written_size ? size : memtable->written_size;
}

size_t memtable_rows_size(const struct memtable *memtable)
{
    return memtable->rows_size;
}

size_t memtable_size(const struct memtable *memtable)
{
    return memtable->rows_size + buf_size(&memtable->retired) + row_order_size(&memtable->written) +
           row_order_size(&memtable->ranges);
}
