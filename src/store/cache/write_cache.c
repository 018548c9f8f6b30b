#include "store/cache/write_cache.h"

#include "base/check.h"
#include "base/err.h"
#include "base/inline.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "store/cache/write_cache_private.h"

/* A layer is sealed when it has this part of the memory. */
#define SHARES 4
/* One whose rows are written again and again saves that much flushing, and may have so many halves
 * of a share, if this part of its keys were written more than once. */
#define HOT_HALF_SHARES 5
#define HOT_PART        8
/* With less a layer would be full before its first row. */
#define SHARE_MIN 4096
/* The hash grows beyond this part of the memory only if nothing can be evicted. */
#define HASH_PART 4
/* Nor beyond this size, or 12 million keys: the event loop waits while it grows or is swept. */
#define HASH_SIZE_MAX ((size_t)256 * 1024 * 1024)
/* Eviction would search long for rows that take less than this part of the memory. */
#define EVICTABLE_PART 32
/* Operations whose slots and rows are fetched from memory together instead of one by one. */
#define PREFETCH_COUNT 16
/* Taken to be freed by deleting a row that no layer has, and a range. */
#define UNKNOWN_ROW_SIZE   4096
#define UNKNOWN_RANGE_SIZE ((size_t)1024 * 1024)
/* After table_is_stalled has returned false, writes of this part of the memory do not wait. */
#define GRACE_PART 16
/* Steps of a sweep in each call of table_vacate. */
#define VACATE_SWEEPS 16

_Static_assert(SHARES <= TABLE_LAYERS_MAX, "a snapshot holds all unflushed layers");

/* ---- layers ---- */

size_t table_share(const struct table *table)
{
    const size_t max = table->options.memory_max;
    const size_t taken = table->pinned_size + row_cache_hash_size(&table->cache);
    const size_t left = taken < max - max / 4 ? max - taken : max / 4;
    const size_t share = min_u64(left, table->options.unflushed_max) / SHARES;
    return share > SHARE_MIN ? share : SHARE_MIN;
}

/* The layer that has the row; NULL = none: the engine below has the same. */
static struct memtable *owner_of(const struct table *table, const struct row *row)
{
    for (size_t i = 0; i <= table->sealed_count; i++) {
        if (memtable_has(table->layers[i], row)) {
            return table->layers[i];
        }
    }
    for (size_t i = 0; i < table->pinned_count; i++) {
        if (memtable_has(table->pinned[i], row)) {
            return table->pinned[i];
        }
    }
    return NULL;
}

static void drop_layer(struct table *table, struct memtable *layer)
{
    if (!memtable_is_shared(layer)) {
        memtable_release(layer);
        return;
    }
    table->pinned =
        heap_realloc(table->pinned, (table->pinned_count + 1) * sizeof(struct memtable *));
    table->pinned[table->pinned_count++] = layer;
}

/* Frees the flushed layers that nobody reads any more. */
static void release_pinned(struct table *table)
{
    table->pinned_size = 0;
    for (size_t i = table->pinned_count; i > 0; i--) {
        struct memtable *layer = table->pinned[i - 1];
        if (memtable_is_shared(layer)) {
            table->pinned_size += memtable_size(layer);
        } else {
            table->pinned[i - 1] = table->pinned[--table->pinned_count];
            memtable_release(layer);
        }
    }
}

/* True when the row leaves the hash. One that a snapshot may read goes with its layer. */
static bool sweep_row(void *context, struct row *row)
{
    struct table *table = context;
    const bool is_vacated =
        table->sweeping == table->vacating && table_is_vacant(table, row_key(row));
    if (!is_vacated && !memtable_hides(table->sweeping, row)) {
        return false;
    }
    struct memtable *owner = owner_of(table, row);
    if (owner != NULL) {
        memtable_retire(owner, row);
    } else {
        row_cache_free(&table->cache, row);
    }
    return true;
}

static bool layers_have_ranges(const struct table *table)
{
    bool has_ranges = false;
    for (size_t i = 0; i <= table->sealed_count; i++) {
        has_ranges |= memtable_has_ranges(table->layers[i]);
    }
    return has_ranges;
}

/* Goes on removing the rows that flushed ranges have deleted. */
static void sweep(struct table *table, bool to_the_end)
{
    while (table->sweeping != NULL) {
        if (row_cache_sweep(&table->cache, sweep_row, table)) {
            table->vacating = table->vacating == table->sweeping ? NULL : table->vacating;
            memtable_release(table->sweeping);
            table->sweeping = NULL;
            table->has_ranges = layers_have_ranges(table);
        } else if (!to_the_end) {
            return;
        }
    }
}

static void note_flushed(struct table *table)
{
    struct memtable *layer = table->layers[table->sealed_count];
    if (memtable_has_ranges(layer)) {
        sweep(table, true);
        (void)memtable_hold(layer);
        table->sweeping = layer;
        table->cache.sweep_at = 0;
    }
    table_scans_note_flush(&table->scans, layer);
    atomic_fetch_add(&table->below_version, 1);
    table->sealed_count--;
    drop_layer(table, layer);
}

static size_t unflushed_memory(const struct table *table)
{
    size_t size = 0;
    for (size_t i = 0; i <= table->sealed_count; i++) {
        size += memtable_size(table->layers[i]);
    }
    return size;
}

static bool is_in_layer(void *context, struct row *row)
{
    return owner_of(context, row) != NULL;
}

/* Bytes of the rows that layers have, and of all else that those take. */
struct layer_sizes {
    size_t rows;
    size_t rest;
};

static struct layer_sizes layer_sizes_of(const struct table *table)
{
    struct layer_sizes sizes = {0};
    for (size_t i = 0; i <= table->sealed_count + table->pinned_count; i++) {
        const struct memtable *layer = i <= table->sealed_count
                                           ? table->layers[i]
                                           : table->pinned[i - table->sealed_count - 1];
        sizes.rows += memtable_rows_size(layer);
        sizes.rest += memtable_size(layer) - memtable_rows_size(layer);
    }
    return sizes;
}

Q_NOINLINE void table_evict(struct table *table, size_t more)
{
    struct row_cache *cache = &table->cache;
    const size_t max = table->options.memory_max;
    const struct layer_sizes layers = layer_sizes_of(table);
    const size_t hash_size = row_cache_hash_size(cache);
    const bool hash_may_grow = 2 * hash_size <= min_u64(max / HASH_PART, HASH_SIZE_MAX);
    row_cache_free_dead(cache);
    while (cache->rows_size > layers.rows + max / EVICTABLE_PART &&
           (cache->rows_size + layers.rest + hash_size > max ||
            (!hash_may_grow && row_cache_is_crowded(cache, more)))) {
        if (cache->dead_size > 0) {
            row_cache_free_dead(cache);
        } else {
            const bool is_at_key_limit = hash_size >= HASH_SIZE_MAX &&
                                         row_cache_is_crowded(cache, cache->key_count / FULL_PART);
            table->full_key_count = is_at_key_limit ? 0 : cache->key_count;
            row_cache_evict(cache, is_in_layer, table);
        }
    }
}

static bool may_seal(const struct table *table)
{
    return table->sealed_count + 1 < SHARES;
}

static void seal(struct table *table)
{
    Q_CHECK(may_seal(table));
    /* The flush will delete rows below that older snapshots still see, so they use no more gaps. */
    table->scans.gaps_below.version++;
    table->sealed_count++;
    memmove(&table->layers[1], &table->layers[0], table->sealed_count * sizeof(struct memtable *));
    layer_lock_enter(&table->lock);
    table->layers[0] = memtable_new(&table->cache, table->layers[1]);
    layer_lock_leave(&table->lock);
    table->wants_flush = false;
    table->stats.freed = 0;
}

static bool is_due(const struct table *table)
{
    const struct memtable *active = table->layers[0];
    const size_t size = memtable_size(active);
    const bool is_hot = memtable_rewritten_count(active) > memtable_key_count(active) / HOT_PART;
    return size >= (is_hot ? table_share(table) / 2 * HOT_HALF_SHARES : table_share(table));
}

/* After table_advance: the active layer takes no more until a flush has ended. */
static bool is_full(const struct table *table)
{
    return table->sealed_count > 0 &&
           (is_due(table) || unflushed_memory(table) >= SHARES * table_share(table));
}

static enum flusher_need need_of(const struct table *table)
{
    const bool is_short = unflushed_memory(table) > (SHARES - 1) * table_share(table);
    return table->sealed_count > 1 || is_short || table->vacating != NULL ? FLUSHER_SOON
                                                                          : FLUSHER_ANY_TIME;
}

/* ---- flushing ---- */

/* The flusher's job. */
static int flush_layer(void *argument)
{
    const struct table *table = argument;
    if (!memtable_is_dirty(table->flushing)) {
        return Q_OK;
    }
    const int err = memtable_copy_to(table->flushing, table->below);
    return err == Q_OK ? table->below->ops->flush(table->below, true) : err;
}

int table_advance(struct table *table, bool wait)
{
    const struct flusher *flusher = &table->options.flusher;
    if (table->flushing != NULL &&
        flusher->finish(flusher->context, wait ? FLUSHER_NOW : need_of(table), &table->failure)) {
        table->flushing = NULL;
        if (table->failure == Q_OK) {
            note_flushed(table);
        }
        table->stats.flushes++;
        table->is_stalled = false;
    }
    if (table->failure != Q_OK) {
        return table->failure;
    }
    sweep(table, table->sweeping != NULL && is_due(table));
    release_pinned(table);
    if ((is_due(table) && may_seal(table)) || (table->wants_flush && table->sealed_count == 0)) {
        seal(table);
    }
    if (table->flushing == NULL && table->sealed_count > 0) {
        table->flushing = table->layers[table->sealed_count];
        flusher->start(flusher->context, flush_layer, table);
    }
    return Q_OK;
}

static int table_flush(struct engine *engine, bool wait)
{
    struct table *table = table_of(engine);
    table->wants_flush = memtable_is_dirty(table->layers[0]);
    int err = table_advance(table, false);
    while (wait && err == Q_OK && table->flushing != NULL) {
        err = table_advance(table, true);
    }
    return err;
}

/* By a put or deletion of the key whose newest row is `old`. */
static size_t freed_by(const struct table *table,
                       const struct engine_operation *operation,
                       const struct row *old)
{
    const bool is_put = operation->kind == ENGINE_PUT;
    if (is_put && (!table->has_read_large || operation->value.size >= LARGE_SIZE / 4)) {
        return 0;
    }
    if (old == NULL) {
        return is_put || table_hides(table, operation->key, NULL) ? 0 : UNKNOWN_ROW_SIZE;
    }
    const bool is_below = !memtable_has(table->layers[0], old) && table_has_value(table, old);
    return is_below && (!is_put || old->value_size >= LARGE_SIZE)
               ? (size_t)old->key_size + old->value_size
               : 0;
}

Q_NOINLINE static void update_gaps(struct table_scans *scans,
                                   const struct engine_operation *operations,
                                   size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (operations[i].kind == ENGINE_PUT) {
            gaps_note_put(&scans->gaps, operations[i].key);
        }
    }
    gaps_age(&scans->gaps, count);
    gaps_age(&scans->gaps_below, count);
}

/* Rows that are given to the engine below directly may fall into any gap. */
static void reset_gaps(struct table_scans *scans, bool ignores_gaps)
{
    gaps_clear(&scans->gaps);
    gaps_clear(&scans->gaps_below);
    scans->ignores_gaps = ignores_gaps;
}

Q_FLATTEN static void write_few(struct table *table,
                                const struct engine_operation *operations,
                                size_t count)
{
    table->scans.gaps.version++;
    if (table->scans.gaps.count + table->scans.gaps_below.count > 0) {
        update_gaps(&table->scans, operations, count);
    }
    table_evict(table, count);
    row_cache_reserve(&table->cache, count);
    uint64_t hashes[PREFETCH_COUNT];
    for (size_t i = 0; i < count; i++) {
        hashes[i] = row_cache_hash(&table->cache, operations[i].key);
    }
    (void)row_cache_prefetch(&table->cache, hashes, count);
    layer_lock_enter(&table->lock);
    for (size_t i = 0; i < count; i++) {
        const struct engine_operation *o = &operations[i];
        table->stats.written += o->key.size + o->value.size;
        if (o->kind == ENGINE_DELETE_RANGE) {
            table->stats.freed += UNKNOWN_RANGE_SIZE;
            table->has_ranges = true;
            memtable_delete_range(table->layers[0], o->key, o->value);
            continue;
        }
        struct row_slot *slot = row_cache_find(&table->cache, hashes[i], o->key);
        table->stats.freed += freed_by(table, o, slot->row);
        memtable_put(table->layers[0], o, hashes[i], slot,
                     slot->row != NULL ? owner_of(table, slot->row) : NULL);
    }
    layer_lock_leave(&table->lock);
}

static void note_stall(struct table *table)
{
    table->stats.stalls += !table->is_stalled;
    table->is_stalled = true;
}

static int table_write(struct engine *engine,
                       const struct engine_operation *operations,
                       size_t count)
{
    struct table *table = table_of(engine);
    int err = table_advance(table, false);
    while (err == Q_OK && is_full(table) && table->stats.written >= table->grace_until) {
        note_stall(table);
        err = table_advance(table, true);
    }
    for (size_t done = 0; done < count && err == Q_OK; done += PREFETCH_COUNT) {
        const size_t left = count - done;
        write_few(table, operations + done, left < PREFETCH_COUNT ? left : PREFETCH_COUNT);
    }
    table->has_read_large = false;
    return err;
}

/* ---- snapshots ---- */

static struct engine_snapshot *new_snapshot(struct engine *engine)
{
    struct table *table = table_of(engine);
    layer_lock_enter(&table->lock);
    struct engine_snapshot *snapshot =
        table_snapshot_new(table->below, &table->scans, table->layers, 1 + table->sealed_count);
    layer_lock_leave(&table->lock);
    return snapshot;
}

static struct engine *new_reader(struct engine *engine)
{
    struct table *table = table_of(engine);
    return table_reader_new((struct table_parts){table->below, &table->scans, &table->lock,
                                                 table->layers, &table->sealed_count});
}

static void free_snapshot(struct engine *engine, struct engine_snapshot *snapshot)
{
    (void)engine;
    table_snapshot_free(snapshot);
}

static struct engine_iterator *new_iterator(struct engine *engine,
                                            struct engine_snapshot *snapshot,
                                            struct bytes from,
                                            struct bytes to)
{
    struct engine_snapshot *own = snapshot == NULL ? new_snapshot(engine) : NULL;
    struct engine_iterator *iterator = table_iterator_new(own != NULL ? own : snapshot, from, to);
    table_snapshot_free(own);
    return iterator;
}

/* ---- life ---- */

static const char *table_error_text(const struct engine *engine)
{
    const struct engine *below = ((const struct table *)(const void *)engine)->below;
    return below->ops->error_text(below);
}

static void table_close(struct engine *engine)
{
    struct table *table = table_of(engine);
    const struct flusher *flusher = &table->options.flusher;
    if (table->flushing != NULL) {
        (void)flusher->finish(flusher->context, FLUSHER_NOW, &table->failure);
    }
    if (table->sweeping != NULL) {
        memtable_release(table->sweeping);
    }
    for (size_t i = 0; i <= table->sealed_count; i++) {
        memtable_release(table->layers[i]);
    }
    for (size_t i = 0; i < table->pinned_count; i++) {
        memtable_release(table->pinned[i]);
    }
    table_end_vacancy(engine);
    row_cache_deinit(&table->cache);
    heap_free(table->pinned);
    heap_free(table);
}

struct engine *table_new(struct engine *below, const struct table_options *options)
{
    static const struct engine_ops ops = {
        .get = table_get,
        .value_release = table_value_release,
        .write = table_write,
        .get_persisted = table_get_persisted,
        .flush = table_flush,
        .snapshot_new = new_snapshot,
        .snapshot_free = free_snapshot,
        .get_at = table_get_at,
        .iterator_new = new_iterator,
        .iterator_next = table_iterator_next,
        .iterator_key = table_iterator_key,
        .iterator_value = table_iterator_value,
        .iterator_error = table_iterator_error,
        .iterator_free = table_iterator_free,
        .error_text = table_error_text,
        .close = table_close,
        .prefetch = table_prefetch,
        .reader_new = new_reader,
    };
    struct table *table = heap_alloc(sizeof *table);
    table->engine.ops = &ops;
    table->below = below;
    table->lock = (struct layer_lock){.mutex = PTHREAD_MUTEX_INITIALIZER};
    table->options = *options;
    table->options.unflushed_max = options->unflushed_max > 0 ? options->unflushed_max : SIZE_MAX;
    table->grace_size = min_u64(options->memory_max, table->options.unflushed_max) / GRACE_PART;
    table->scans.gaps.rows_min = options->gap_rows_min;
    table->scans.gaps_below.rows_min = options->gap_rows_min;
    row_cache_init(&table->cache, options->hash_seed);
    table->layers[0] = memtable_new(&table->cache, NULL);
    return &table->engine;
}

struct table_stats table_stats(const struct engine *engine)
{
    const struct table *table = (const void *)engine;
    struct table_stats stats = table->stats;
    stats.seeks = table->scans.seeks;
    stats.rows = table->scans.rows;
    stats.skipped = table->scans.skipped;
    stats.memory =
        table->cache.rows_size + row_cache_hash_size(&table->cache) + layer_sizes_of(table).rest;
    for (size_t i = 0; i <= table->sealed_count; i++) {
        stats.unflushed += memtable_written_size(table->layers[i]);
    }
    if (table->failure == Q_OK) {
        stats.dirty_layers = table->sealed_count + memtable_is_dirty(table->layers[0]);
    }
    return stats;
}

void table_poll(struct engine *engine)
{
    (void)table_advance(table_of(engine), false); /* A failure stays, for the next write. */
    table_evict(table_of(engine), 0);
}

void table_resize(struct engine *engine, size_t memory_max)
{
    table_of(engine)->options.memory_max = memory_max;
    table_poll(engine);
}

bool table_is_stalled(struct engine *engine)
{
    struct table *table = table_of(engine);
    if (!is_full(table) || table_advance(table, false) != Q_OK || !is_full(table)) {
        table->grace_until = table->stats.written + table->grace_size;
        return false;
    }
    note_stall(table);
    return true;
}

int table_vacate(struct engine *engine, struct bytes from, struct bytes to, bool wait)
{
    struct table *table = table_of(engine);
    Q_CHECK(bytes_compare(from, to) < 0);
    if (buf_size(&table->vacant_to) == 0) {
        const struct engine_operation deletion = {ENGINE_DELETE_RANGE, from, to};
        buf_append(&table->vacant_from, from);
        buf_append(&table->vacant_to, to);
        reset_gaps(&table->scans, true);
        write_few(table, &deletion, 1);
        table->vacating = table->layers[0];
        table->wants_flush = true;
    }
    int err = table_advance(table, false);
    for (size_t i = 0; err == Q_OK && table->vacating != NULL && (wait || i < VACATE_SWEEPS); i++) {
        err = table_advance(table, wait);
    }
    return err == Q_OK && table->vacating != NULL ? Q_EAGAIN : err;
}

void table_end_vacancy(struct engine *engine)
{
    struct table *table = table_of(engine);
    buf_deinit(&table->vacant_from);
    buf_deinit(&table->vacant_to);
    reset_gaps(&table->scans, false);
    atomic_fetch_add(&table->below_version, 1);
    table->vacating = NULL;
}

size_t table_unflushed_size(struct engine *engine, struct bytes from, struct bytes to)
{
    struct table *table = table_of(engine);
    size_t size = 0;
    layer_lock_enter(&table->lock);
    for (size_t i = 0; i <= table->sealed_count; i++) {
        size += memtable_size_of(table->layers[i], from, to);
    }
    layer_lock_leave(&table->lock);
    return size;
}
