#include "store/cache/cache_loader.h"

#include "base/check.h"
#include "base/err.h"
#include "base/mark.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "store/cache/skip_damage.h"
#include "store/cache/write_cache_private.h"

/* The most flushed layers that a slice keeps in memory. If more are flushed while it is read, its
 * rows are discarded and read again. */
#define HELD_LAYERS_MAX 4
/* Loading leaves 1/SPARE_PART of the memory free, so that the next writes need not evict. */
#define SPARE_PART 32
/* A pass is worthwhile if 1/WORTHWHILE_PART of the memory is free, or if all missing rows fit. */
#define WORTHWHILE_PART 16
/* SPARE_PART and WORTHWHILE_PART divide the memory limit, or this size if it is smaller. The limit
 * of a large cache follows the host's free memory, and stays only a little above the cache's
 * size. */
#define PARTS_BASE_MAX ((uint64_t)1024 * 1024 * 1024)
/* A slice reads at most 1/SLICE_PART of the cache's memory limit. */
#define SLICE_PART 16
/* A larger row is not preloaded, because copying it would block the event loop for too long. It is
 * left on disk until a client reads it. */
#define LOADED_ROW_SIZE_MAX ((size_t)4 * 1024 * 1024)
/* Rows whose hash slots are prefetched into the CPU cache together. */
#define GROUP_COUNT 16
/* For estimates of memory: a row takes SLOT_SIZE_MEAN bytes in the hash table, and rounding to size
 * classes may add 1/ROUNDING_PART to its size. */
#define SLOT_SIZE_MEAN 32
#define ROUNDING_PART  8

/* The keys [from, to). An empty `to` means no end. */
struct key_range {
    bool is_set;
    struct buf from; /* Owned, like `to`. */
    struct buf to;
};

/* Header of a row in a slice's buffer. The key follows, and then the value if it is to be
 * loaded. */
struct slice_row_head {
    uint16_t key_size;
    bool has_value;
    uint32_t value_size;
};

struct slice_row {
    struct bytes key;
    struct bytes value;
    bool has_value; /* False: the value is too large to be loaded, and only its size is known. */
};

/* State that belongs to the reading thread from cache_loader_begin to cache_loader_end. */
struct load_slice {
    struct load_order order;
    bool (*is_scan_only)(struct bytes key); /* Such rows are skipped. May be NULL. */
    size_t value_size_max;
    struct buf rows;          /* Owned. */
    struct buf next_key;      /* Owned: where the next slice begins; empty = the pass is over. */
    struct key_range skipped; /* The keys before `next_key` that could not be read. */
    struct row_total below;
    bool is_below_bound;
};

struct cache_loader {
    struct write_cache *cache;
    row_measure_fn measure;
    struct key_range pass; /* What is left of the present pass. */
    /* Spans the keys for the next pass: those written directly to the engine below, bypassing the
     * cache, since the last pass began, and those to be retried. */
    struct key_range pending;
    bool has_read_all;       /* A pass over all keys has begun. */
    uint64_t evicted_before; /* The count of evicted rows when that pass began. */
    /* Owned: the rows that passes have found too large to load, in the format of a slice. */
    struct buf left_out;
    struct key_range skipped; /* Spans all keys that could not be read. */
    bool is_missing_known;
    uint64_t loaded_count;
    double swapped_share;
    uint64_t blocked_size; /* Memory of the row at which the pass has paused; 0 = it has not. */

    /* The remaining fields describe the slice that is being read. */
    bool is_open;
    bool is_outdated;                       /* The slice's rows must not be inserted. */
    struct memtable *held[HELD_LAYERS_MAX]; /* Layers flushed since the slice began. */
    size_t held_count;
    /* Unflushed rows when the slice began; `written` is from then too. */
    struct row_total unflushed;
    uint64_t written;
    struct load_slice slice;
};

/* ---- lists of rows ---- */

static void append_row(struct buf *rows, struct slice_row row)
{
    const struct slice_row_head head = {(uint16_t)row.key.size, row.has_value,
                                        (uint32_t)row.value.size};
    buf_append(rows, bytes_of(&head, sizeof head));
    buf_append(rows, row.key);
    if (row.has_value) {
        buf_append(rows, row.value);
    }
}

/* Takes a row from the front of `rows`. False at the end. */
static bool take_row(struct bytes *rows, struct slice_row *out_row)
{
    struct slice_row_head head;
    if (rows->size == 0) {
        return false;
    }
    memcpy(&head, rows->data, sizeof head);
    const uint8_t *key = rows->data + sizeof head;
    *out_row = (struct slice_row){
        bytes_of(key, head.key_size),
        bytes_of(head.has_value ? key + head.key_size : NULL, head.value_size), head.has_value};
    const size_t size = sizeof head + head.key_size + (head.has_value ? head.value_size : 0);
    *rows = bytes_of(rows->data + size, rows->size - size);
    return true;
}

/* ---- passes ---- */

static void replace_bytes(struct buf *buf, struct bytes bytes)
{
    buf_clear(buf);
    buf_append(buf, bytes);
}

static void key_range_clear(struct key_range *range)
{
    buf_deinit(&range->from);
    buf_deinit(&range->to);
    *range = (struct key_range){0};
}

static bool key_range_has(const struct key_range *range, struct bytes key)
{
    return bytes_compare(key, buf_bytes(&range->from)) >= 0 &&
           (buf_size(&range->to) == 0 || bytes_compare(key, buf_bytes(&range->to)) < 0);
}

/* Extends the range so that it includes [from, to). */
static void key_range_widen(struct key_range *range, struct bytes from, struct bytes to)
{
    if (!range->is_set || bytes_compare(from, buf_bytes(&range->from)) < 0) {
        replace_bytes(&range->from, from);
    }
    if (!range->is_set || to.size == 0 ||
        (buf_size(&range->to) > 0 && bytes_compare(to, buf_bytes(&range->to)) > 0)) {
        replace_bytes(&range->to, to);
    }
    range->is_set = true;
}

/* Forgets the large rows that the pass is about to find again, if they still exist. */
static void forget_left_out(struct cache_loader *loader)
{
    struct buf kept = {0};
    struct slice_row row;
    for (struct bytes rest = buf_bytes(&loader->left_out); take_row(&rest, &row);) {
        if (!key_range_has(&loader->pass, row.key)) {
            append_row(&kept, row);
        }
    }
    buf_deinit(&loader->left_out);
    loader->left_out = kept;
}

/* Sums the large rows that no read or write has brought into the cache since. */
static struct row_total sum_left_out(const struct cache_loader *loader)
{
    const struct row_cache *cache = &loader->cache->cache;
    struct row_total total = {0};
    struct slice_row row;
    for (struct bytes rest = buf_bytes(&loader->left_out); take_row(&rest, &row);) {
        if (row_cache_find(cache, row_cache_hash(cache, row.key), row.key)->row == NULL) {
            total.count++;
            total.size += row.key.size + row.value.size;
        }
    }
    return total;
}

static bool needs_whole_pass(const struct cache_loader *loader)
{
    return !loader->has_read_all || loader->cache->cache.evicted_count != loader->evicted_before;
}

/* The rows that an ingestion has replaced stay in the hash table until the sweep removes them. A
 * pass would skip their keys. */
static bool has_replaced_rows(const struct cache_loader *loader)
{
    return loader->cache->vacated_count > 0;
}

static bool wants_pass(const struct cache_loader *loader)
{
    return loader->pass.is_set || (loader->pending.is_set && !has_replaced_rows(loader)) ||
           needs_whole_pass(loader);
}

static void begin_pass(struct cache_loader *loader)
{
    if (needs_whole_pass(loader)) {
        Q_MARK_IF(PRELOAD_AFTER_EVICTION, loader->has_read_all);
        if (!has_replaced_rows(loader)) {
            key_range_clear(&loader->pending);
        }
        loader->pass.is_set = true;
        loader->has_read_all = true;
        loader->evicted_before = loader->cache->cache.evicted_count;
        key_range_clear(&loader->skipped);
    } else {
        loader->pass = loader->pending;
        loader->pending = (struct key_range){0};
    }
    forget_left_out(loader);
}

static void end_pass(struct cache_loader *loader)
{
    key_range_clear(&loader->pass);
    if (!loader->pending.is_set && !loader->skipped.is_set && !needs_whole_pass(loader)) {
        loader->cache->cache.missing = sum_left_out(loader);
        loader->is_missing_known = true;
    }
}

/* ---- memory ---- */

static uint64_t memory_of_row(const struct write_cache *cache, size_t data_size)
{
    const size_t size = sizeof(struct row) + data_size;
    return cache->options.uses_slabs && size <= ROW_SLAB_ROW_MAX ? row_slab_size_for(size)
                                                                 : row_malloc_size_for(size);
}

static uint64_t memory_for(const struct write_cache *cache, struct row_total rows)
{
    const uint64_t count = max_u64(rows.count, rows.size > 0);
    const uint64_t mean = count > 0 ? memory_of_row(cache, rows.size / count) : 0;
    return count * (mean + mean / ROUNDING_PART + SLOT_SIZE_MEAN);
}

/* Returns the bytes that new rows may take, after setting aside one more segment of the hash table.
 * Free slots of slabs count as free, because the cache can turn them into memory for rows of any
 * size without evicting. */
static uint64_t free_memory(const struct write_cache *cache)
{
    const struct row_cache *rows = &cache->cache;
    const uint64_t max = cache->options.memory_max;
    const uint64_t growth = (rows->directory.slot_mask + 1) * sizeof(struct row_slot);
    return minus_u64(max - min_u64(max, PARTS_BASE_MAX) / SPARE_PART,
                     write_cache_memory(cache) - rows->slabs.free_size + growth);
}

/* ---- inserting ---- */

/* Whether a range deletion since the slice's snapshot may have removed the key, for which the cache
 * has no row. */
static bool is_deleted(const struct cache_loader *loader, struct bytes key)
{
    for (size_t i = 0; i < loader->held_count; i++) {
        if (memtable_hides_until(loader->held[i], key, MEMTABLE_NOW).size > 0) {
            return true;
        }
    }
    return write_cache_hides(loader->cache, key, NULL) || write_cache_is_vacant(loader->cache, key);
}

/* Caches the row unless the cache has newer knowledge of its key, and subtracts its size from
 * `room`. Returns false if the row is needed but does not fit. */
static bool insert_row(struct cache_loader *loader,
                       const struct slice_row *row,
                       uint64_t hash,
                       uint64_t *room)
{
    struct row_cache *rows = &loader->cache->cache;
    if (row_cache_find(rows, hash, row->key)->row != NULL || is_deleted(loader, row->key)) {
        return true;
    }
    if (!row->has_value) {
        append_row(&loader->left_out, *row);
        return true;
    }
    const size_t size = memory_of_row(loader->cache, row->key.size + row->value.size);
    if (size > *room) {
        loader->blocked_size = size;
        return false;
    }
    *room -= size;
    (void)write_cache_add_row(loader->cache, hash, row->key, ROW_CACHED, row->value);
    loader->loaded_count++;
    return true;
}

/* False if the memory is full. The pass then resumes at the row that did not fit. */
static bool insert_rows(struct cache_loader *loader)
{
    const struct row_cache *cache = &loader->cache->cache;
    for (struct bytes rest = buf_bytes(&loader->slice.rows); rest.size > 0;) {
        struct slice_row rows[GROUP_COUNT];
        uint64_t hashes[GROUP_COUNT];
        size_t count = 0;
        for (; count < GROUP_COUNT && take_row(&rest, &rows[count]); count++) {
            hashes[count] = row_cache_hash(cache, rows[count].key);
        }
        (void)row_cache_prefetch(cache, hashes, count);
        uint64_t room = free_memory(loader->cache);
        for (size_t i = 0; i < count; i++) {
            if (!insert_row(loader, &rows[i], hashes[i], &room)) {
                replace_bytes(&loader->pass.from, rows[i].key);
                return false;
            }
        }
    }
    return true;
}

static bool advance_pass(struct cache_loader *loader)
{
    Q_MARK_IF(PRELOAD_OVER_FLUSH, loader->held_count > 0 && buf_size(&loader->slice.rows) > 0);
    loader->blocked_size = 0;
    if (!insert_rows(loader)) {
        Q_MARK(PRELOAD_FULL);
        return false;
    }
    const struct key_range *skipped = &loader->slice.skipped;
    if (skipped->is_set) {
        key_range_widen(&loader->skipped, buf_bytes(&skipped->from), buf_bytes(&skipped->to));
    }
    if (buf_size(&loader->slice.next_key) > 0) {
        replace_bytes(&loader->pass.from, buf_bytes(&loader->slice.next_key));
    } else {
        end_pass(loader);
    }
    return true;
}

/* ---- measuring ---- */

static struct row_total unflushed_rows(const struct write_cache *cache)
{
    struct row_total total = {0};
    for (size_t i = 0; i <= cache->sealed_count; i++) {
        total.count += memtable_key_count(cache->layers[i]);
        total.size += memtable_written_size(cache->layers[i]);
    }
    return total;
}

/* Computes an upper bound of the rows that the cache lacks. Every existing row was in the engine
 * below when the slice measured that, or was unflushed when the slice began, or was written later.
 * The sum of those also counts overwritten rows, so an earlier bound is kept if it is lower. */
static void bound_missing_rows(struct cache_loader *loader)
{
    struct row_cache *rows = &loader->cache->cache;
    const struct load_slice *slice = &loader->slice;
    const uint64_t written = loader->cache->stats.written - loader->written;
    const struct row_total missing = {
        .count = minus_u64(slice->below.count + loader->unflushed.count, rows->values.count),
        .size = minus_u64(slice->below.size + loader->unflushed.size + written, rows->values.size)};
    if (!loader->is_missing_known || !slice->is_below_bound || missing.size < rows->missing.size) {
        rows->missing = missing;
    }
    loader->is_missing_known = true;
}

/* ---- reading, in another thread ---- */

/* A key with a zero byte appended is the smallest key after it. */
static void set_key_after(struct buf *buf, struct bytes key)
{
    replace_bytes(buf, key);
    buf_append_uint(buf, 0, 1);
}

static int read_rows(struct load_slice *slice, const struct key_range *pass, struct engine *view)
{
    const struct engine_ops *ops = view->ops;
    const struct load_order *order = &slice->order;
    struct engine_iterator *iterator =
        ops->iterator_new(view, NULL, buf_bytes(&pass->from), buf_bytes(&pass->to));
    struct row_total read = {0};
    bool is_full = false;
    replace_bytes(&slice->next_key, buf_bytes(&pass->from));
    while (!is_full && ops->iterator_next(iterator)) {
        const struct bytes key = ops->iterator_key(iterator);
        const struct bytes value = ops->iterator_value(iterator);
        if (slice->is_scan_only == NULL || !slice->is_scan_only(key)) {
            const bool is_loaded = value.size <= slice->value_size_max;
            append_row(&slice->rows, (struct slice_row){key, value, is_loaded});
        }
        read.count++;
        read.size += key.size + value.size;
        is_full = read.size >= order->size_max || read.count >= order->count_max;
        set_key_after(&slice->next_key, key);
    }
    const int err = ops->iterator_error(iterator);
    ops->iterator_free(iterator);
    if (err != Q_OK) {
        struct key_range *skipped = &slice->skipped;
        skipped->is_set = true;
        replace_bytes(&skipped->from, buf_bytes(&slice->next_key));
        skip_damage(view, buf_bytes(&skipped->from), buf_bytes(&pass->to), &slice->next_key);
        replace_bytes(&skipped->to,
                      buf_bytes(buf_size(&slice->next_key) > 0 ? &slice->next_key : &pass->to));
    } else if (!is_full) {
        buf_clear(&slice->next_key);
    }
    return err;
}

/* ---- interface ---- */

struct cache_loader *cache_loader_new(struct engine *cache, row_measure_fn measure)
{
    struct cache_loader *loader = heap_alloc(sizeof *loader);
    loader->cache = write_cache_of(cache);
    loader->measure = measure;
    Q_CHECK(loader->cache->loader == NULL);
    loader->cache->loader = loader;
    return loader;
}

struct residency cache_loader_residency(const struct cache_loader *loader)
{
    const struct row_cache *rows = &loader->cache->cache;
    const uint64_t max = loader->cache->options.memory_max;
    const uint64_t for_missing = memory_for(loader->cache, rows->missing);
    const uint64_t worthwhile = min_u64(min_u64(max, PARTS_BASE_MAX) / WORTHWHILE_PART,
                                        loader->is_missing_known ? for_missing : UINT64_MAX);
    return (struct residency){
        .resident = rows->values,
        .missing = rows->missing,
        .is_known = loader->is_missing_known,
        .wants_pass = wants_pass(loader),
        .has_room = free_memory(loader->cache) > max_u64(worthwhile, loader->blocked_size),
        .memory_max = max,
        .memory_needed = memory_for(loader->cache, rows->values) + for_missing,
        .evicted_count = rows->evicted_count,
        .loaded_count = loader->loaded_count,
        .swapped_share = loader->swapped_share};
}

double residency_ratio(const struct residency *residency)
{
    if (!residency->is_known) {
        return 0;
    }
    const uint64_t all = residency->resident.size + residency->missing.size;
    const double in_memory = (double)residency->resident.size * (1 - residency->swapped_share);
    return all > 0 ? in_memory / (double)all : 1;
}

unsigned residency_percent(const struct residency *residency)
{
    return (unsigned)(100 * residency_ratio(residency));
}

void cache_loader_note_swap(struct cache_loader *loader, double share)
{
    loader->swapped_share = share;
}

void cache_loader_begin(struct cache_loader *loader, struct load_order order)
{
    const struct write_cache *cache = loader->cache;
    Q_CHECK(!loader->is_open && (order.size_max == 0 || wants_pass(loader)));
    if (order.size_max > 0 && !loader->pass.is_set) {
        begin_pass(loader);
    }
    order.size_max = min_u64(order.size_max, cache->options.memory_max / SLICE_PART + 1);
    loader->slice = (struct load_slice){.order = order,
                                        .is_scan_only = cache->options.is_scan_only,
                                        .value_size_max =
                                            min_u64(LOADED_ROW_SIZE_MAX, write_cache_share(cache))};
    loader->is_open = true;
    loader->is_outdated = false;
    loader->unflushed = unflushed_rows(cache);
    loader->written = cache->stats.written;
}

int cache_loader_read(struct cache_loader *loader, struct engine *view)
{
    struct load_slice *slice = &loader->slice;
    if (slice->order.measures) {
        slice->is_below_bound = loader->measure(loader->cache->below, &slice->below);
    }
    return slice->order.size_max > 0 ? read_rows(slice, &loader->pass, view) : Q_OK;
}

bool cache_loader_end(struct cache_loader *loader, bool is_read)
{
    Q_CHECK(loader->is_open);
    const struct load_order *order = &loader->slice.order;
    const bool is_valid = is_read && !loader->is_outdated;
    if (is_valid && order->measures) {
        bound_missing_rows(loader);
    }
    const bool had_room = !is_valid || order->size_max == 0 || advance_pass(loader);
    while (loader->held_count > 0) {
        memtable_release(loader->held[--loader->held_count]);
    }
    buf_deinit(&loader->slice.rows);
    buf_deinit(&loader->slice.next_key);
    key_range_clear(&loader->slice.skipped);
    loader->is_open = false;
    return had_room;
}

bool cache_loader_has_skipped(const struct cache_loader *loader)
{
    return loader->skipped.is_set;
}

void cache_loader_retry(struct cache_loader *loader)
{
    struct key_range *skipped = &loader->skipped;
    Q_CHECK(!loader->is_open);
    if (skipped->is_set) {
        key_range_widen(&loader->pending, buf_bytes(&skipped->from), buf_bytes(&skipped->to));
        key_range_clear(skipped);
    }
}

void cache_loader_free(struct cache_loader *loader)
{
    if (loader != NULL) {
        Q_CHECK(!loader->is_open);
        key_range_clear(&loader->pass);
        key_range_clear(&loader->pending);
        key_range_clear(&loader->skipped);
        buf_deinit(&loader->left_out);
        loader->cache->loader = NULL;
        heap_free(loader);
    }
}

void cache_loader_note_flush(struct cache_loader *loader, struct memtable *layer)
{
    if (loader == NULL || !loader->is_open || loader->slice.order.size_max == 0) {
        return;
    }
    if (loader->held_count == HELD_LAYERS_MAX) {
        loader->is_outdated = true;
        return;
    }
    memtable_hold(layer);
    loader->held[loader->held_count++] = layer;
}

void cache_loader_note_ingestion(struct cache_loader *loader, struct bytes from, struct bytes to)
{
    if (loader == NULL || to.size == 0) {
        return;
    }
    key_range_widen(&loader->pending, from, to);
    loader->is_outdated = true;
    loader->is_missing_known = false;
}
