#include "store/cache/write_cache.h"

#include "base/check.h"
#include "base/err.h"
#include "base/inline.h"
#include "base/min_max.h"
#include "base/os/heap_array.h"
#include "store/cache/write_cache_private.h"

/* A layer holds the writes of one period (write_cache.h). It is sealed for flushing when it has
 * reached one share, which is 1/SHARES of the memory. */
#define SHARES 4
/* A layer is hot if 1/HOT_PART of its keys were written more than once. Overwrites save flushing,
 * so a hot layer may grow to HOT_HALF_SHARES halves of a share. */
#define HOT_HALF_SHARES 5
#define HOT_PART        8
/* With a smaller share, a layer would be full before its first row. */
#define SHARE_MIN 4096
/* Operations whose hash slots and rows are prefetched into the CPU cache together. */
#define PREFETCH_COUNT 16
/* Assumed size of a deleted row that is not cached, for the estimate of freed bytes. */
#define UNKNOWN_ROW_SIZE 4096
/* After write_cache_is_stalled has returned false, writes of 1/GRACE_PART of the memory do not
 * wait. */
#define GRACE_PART 16
/* Each read checks the ranges whose cached rows the sweep has yet to remove. So beyond this many
 * vacated ones, write_cache_vacate waits, and makes VACATE_SWEEPS steps of the sweep in a call. */
#define VACATED_MAX   8
#define VACATE_SWEEPS 4

_Static_assert(SHARES <= WRITE_CACHE_LAYERS_MAX, "a snapshot holds all unflushed layers");

/* ---- layers ---- */

size_t write_cache_share(const struct write_cache *write_cache)
{
    const size_t max = write_cache->options.memory_max;
    const size_t taken =
        write_cache->pinned_size + row_directory_size(&write_cache->cache.directory);
    const size_t left = taken < max - max / 4 ? max - taken : max / 4;
    const size_t share = min_u64(left, write_cache->options.unflushed_max) / SHARES;
    return share > SHARE_MIN ? share : SHARE_MIN;
}

struct memtable *write_cache_owner_of(const struct write_cache *write_cache, const struct row *row)
{
    for (size_t i = 0; i <= write_cache->sealed_count; i++) {
        if (memtable_has(write_cache->layers[i], row)) {
            return write_cache->layers[i];
        }
    }
    for (size_t i = 0; i < write_cache->pinned_count; i++) {
        if (memtable_has(write_cache->pinned[i], row)) {
            return write_cache->pinned[i];
        }
    }
    return NULL;
}

static void drop_layer(struct write_cache *write_cache, struct memtable *layer)
{
    if (memtable_is_spent(layer)) {
        memtable_release(layer);
        return;
    }
    ARRAY_APPEND(write_cache->pinned, write_cache->pinned_count, layer);
}

/* Frees the flushed layers that no snapshot reads any more. */
static void release_pinned(struct write_cache *write_cache)
{
    write_cache->pinned_size = 0;
    for (size_t i = write_cache->pinned_count; i > 0; i--) {
        struct memtable *layer = write_cache->pinned[i - 1];
        if (!memtable_is_spent(layer)) {
            write_cache->pinned_size += memtable_size(layer);
        } else {
            write_cache->pinned[i - 1] = write_cache->pinned[--write_cache->pinned_count];
            memtable_release(layer);
        }
    }
}

static void note_flushed(struct write_cache *write_cache)
{
    struct memtable *layer = write_cache->layers[write_cache->sealed_count];
    if (memtable_has_ranges(layer)) {
        write_cache_begin_sweep(write_cache, layer);
    }
    write_cache_scans_note_flush(&write_cache->scans, layer);
    write_cache_snapshots_note_flush(&write_cache->snapshots, layer);
    atomic_fetch_add(&write_cache->below_version, 1);
    cache_loader_note_flush(write_cache->loader, layer);
    write_cache->sealed_count--;
    drop_layer(write_cache, layer);
}

static size_t unflushed_memory(const struct write_cache *write_cache)
{
    size_t size = 0;
    for (size_t i = 0; i <= write_cache->sealed_count; i++) {
        size += memtable_size(write_cache->layers[i]);
    }
    return size;
}

static bool may_seal(const struct write_cache *write_cache)
{
    return write_cache->sealed_count + 1 < SHARES;
}

static void seal_layer(struct write_cache *write_cache)
{
    Q_CHECK(may_seal(write_cache));
    /* Gaps are key ranges that scans skip because all their rows are deleted (store/cache/gaps.h).
     * The flush will delete rows below that older snapshots still see. Raising the version stops
     * those snapshots from using the gaps that later scans record. */
    write_cache->scans.gaps_below.version++;
    write_cache->sealed_count++;
    memmove(&write_cache->layers[1], &write_cache->layers[0],
            write_cache->sealed_count * sizeof(struct memtable *));
    layer_lock_enter(&write_cache->lock);
    write_cache->layers[0] = memtable_new(&write_cache->cache, write_cache->layers[1]);
    layer_lock_leave(&write_cache->lock);
    write_cache->wants_flush = false;
    write_cache->stats.freed = 0;
}

static bool is_due(const struct write_cache *write_cache)
{
    const struct memtable *active = write_cache->layers[0];
    const size_t size = memtable_size(active);
    const bool is_hot = memtable_rewritten_count(active) > memtable_key_count(active) / HOT_PART;
    return size >= (is_hot ? write_cache_share(write_cache) / 2 * HOT_HALF_SHARES
                           : write_cache_share(write_cache));
}

/* True if, after write_cache_advance, the active layer can take no more until a flush has ended. */
static bool is_full(const struct write_cache *write_cache)
{
    return write_cache->sealed_count > 0 &&
           (is_due(write_cache) ||
            unflushed_memory(write_cache) >= SHARES * write_cache_share(write_cache));
}

static enum flusher_need need_of(const struct write_cache *write_cache)
{
    const bool is_short =
        unflushed_memory(write_cache) > (SHARES - 1) * write_cache_share(write_cache);
    return write_cache->sealed_count > 1 || is_short || write_cache->vacating != NULL
               ? FLUSHER_SOON
               : FLUSHER_ANY_TIME;
}

/* ---- flushing ---- */

/* The flusher's job. */
static int flush_layer(void *argument)
{
    const struct write_cache *write_cache = argument;
    if (!memtable_is_dirty(write_cache->flushing)) {
        return Q_OK;
    }
    const int err = memtable_copy_to(write_cache->flushing, write_cache->below);
    return err == Q_OK ? write_cache->below->ops->flush(write_cache->below, true) : err;
}

int write_cache_advance(struct write_cache *write_cache, bool wait)
{
    const struct flusher *flusher = &write_cache->options.flusher;
    if (write_cache->flushing != NULL &&
        flusher->finish(flusher->context, wait ? FLUSHER_NOW : need_of(write_cache),
                        &write_cache->failure)) {
        write_cache->flushing = NULL;
        if (write_cache->failure == Q_OK) {
            note_flushed(write_cache);
        }
        write_cache->stats.flushes++;
        write_cache->is_stalled = false;
    }
    if (write_cache->failure != Q_OK) {
        return write_cache->failure;
    }
    if (write_cache->sweep_count > 0 && write_cache->stats.written >= write_cache->sweep_due_at) {
        write_cache_sweep(write_cache);
    }
    release_pinned(write_cache);
    if ((is_due(write_cache) && may_seal(write_cache)) ||
        (write_cache->wants_flush && write_cache->sealed_count == 0)) {
        seal_layer(write_cache);
    }
    if (write_cache->flushing == NULL && write_cache->sealed_count > 0) {
        write_cache->flushing = write_cache->layers[write_cache->sealed_count];
        flusher->start(flusher->context, flush_layer, write_cache);
    }
    return Q_OK;
}

static int write_cache_flush(struct engine *engine, bool wait)
{
    struct write_cache *write_cache = write_cache_of(engine);
    write_cache->wants_flush = memtable_is_dirty(write_cache->layers[0]);
    int err = write_cache_advance(write_cache, false);
    while (wait && err == Q_OK && write_cache->flushing != NULL) {
        err = write_cache_advance(write_cache, true);
    }
    return err;
}

/* Estimates the bytes that a put or deletion frees in the engine below. `old` is the key's newest
 * row. */
static size_t freed_by(const struct write_cache *write_cache,
                       const struct engine_operation *operation,
                       const struct row *old)
{
    const bool is_put = operation->kind == ENGINE_PUT;
    if (is_put && (!write_cache->has_read_large || operation->value.size >= LARGE_SIZE / 4)) {
        return 0;
    }
    const struct write_cache_options *options = &write_cache->options;
    if (old == NULL && options->is_scan_only != NULL && options->is_scan_only(operation->key)) {
        return is_put ? 0 : operation->key.size;
    }
    if (old == NULL) {
        return is_put || write_cache_hides(write_cache, operation->key, NULL) ? 0
                                                                              : UNKNOWN_ROW_SIZE;
    }
    const bool is_below =
        !memtable_has(write_cache->layers[0], old) && write_cache_has_value(write_cache, old);
    return is_below && (!is_put || old->value_size >= LARGE_SIZE)
               ? (size_t)old->key_size + old->value_size
               : 0;
}

Q_NOINLINE static void update_gaps(struct write_cache_scans *scans,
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

/* Forgets all gaps, because rows that are ingested directly into the engine below may fall into any
 * of them. */
static void reset_gaps(struct write_cache_scans *scans, bool ignores_gaps)
{
    gaps_clear(&scans->gaps);
    gaps_clear(&scans->gaps_below);
    scans->ignores_gaps = ignores_gaps;
}

Q_FLATTEN static void write_few(struct write_cache *write_cache,
                                const struct engine_operation *operations,
                                size_t count)
{
    write_cache->scans.gaps.version++;
    if (write_cache->scans.gaps.count + write_cache->scans.gaps_below.count > 0) {
        update_gaps(&write_cache->scans, operations, count);
    }
    write_cache_evict(write_cache, count);
    uint64_t hashes[PREFETCH_COUNT];
    for (size_t i = 0; i < count; i++) {
        hashes[i] = row_cache_hash(&write_cache->cache, operations[i].key);
    }
    (void)row_cache_prefetch(&write_cache->cache, hashes, count);
    layer_lock_enter(&write_cache->lock);
    for (size_t i = 0; i < count; i++) {
        const struct engine_operation *o = &operations[i];
        write_cache->stats.written += o->key.size + o->value.size;
        if (o->kind == ENGINE_DELETE_RANGE) {
            write_cache->stats.deleted_ranges++;
            write_cache->has_ranges = true;
            memtable_delete_range(write_cache->layers[0], o->key, o->value);
            continue;
        }
        struct row_slot *slot = row_cache_find(&write_cache->cache, hashes[i], o->key);
        write_cache->stats.freed += freed_by(write_cache, o, slot->row);
        memtable_put(write_cache->layers[0], o, hashes[i], slot,
                     slot->row != NULL ? write_cache_owner_of(write_cache, slot->row) : NULL);
    }
    layer_lock_leave(&write_cache->lock);
}

static void note_stall(struct write_cache *write_cache)
{
    write_cache->stats.stalls += !write_cache->is_stalled;
    write_cache->is_stalled = true;
}

static int write_cache_write(struct engine *engine,
                             const struct engine_operation *operations,
                             size_t count)
{
    struct write_cache *write_cache = write_cache_of(engine);
    int err = write_cache_advance(write_cache, false);
    while (err == Q_OK && is_full(write_cache) &&
           write_cache->stats.written >= write_cache->grace_until) {
        note_stall(write_cache);
        err = write_cache_advance(write_cache, true);
    }
    for (size_t done = 0; done < count && err == Q_OK; done += PREFETCH_COUNT) {
        const size_t left = count - done;
        write_few(write_cache, operations + done, left < PREFETCH_COUNT ? left : PREFETCH_COUNT);
    }
    write_cache->has_read_large = false;
    return err;
}

/* ---- snapshots ---- */

static struct write_cache_parts parts_of(struct write_cache *write_cache)
{
    return (struct write_cache_parts){.below = write_cache->below,
                                      .scans = &write_cache->scans,
                                      .lock = &write_cache->lock,
                                      .layers = write_cache->layers,
                                      .sealed_count = &write_cache->sealed_count,
                                      .snapshots = &write_cache->snapshots};
}

static struct engine_snapshot *new_snapshot(struct engine *engine)
{
    return write_cache_snapshot_new(parts_of(write_cache_of(engine)));
}

static struct engine *new_reader(struct engine *engine)
{
    return write_cache_reader_new(parts_of(write_cache_of(engine)));
}

/* Counts every flushed layer that is held, so also those of a sweep or the cache loader. */
static bool is_full_of_snapshots(struct engine *engine)
{
    const struct write_cache *write_cache = write_cache_of(engine);
    size_t size = 0;
    for (size_t i = 0; i < write_cache->pinned_count; i++) {
        const struct memtable *layer = write_cache->pinned[i];
        size += memtable_is_shared(layer) ? memtable_size(layer) : 0;
    }
    const struct write_cache_options *options = &write_cache->options;
    return size > min_u64(options->unflushed_max, options->memory_max / SHARES);
}

static void free_snapshot(struct engine *engine, struct engine_snapshot *snapshot)
{
    (void)engine;
    write_cache_snapshot_free(snapshot);
}

static struct engine_iterator *new_limited_iterator(struct engine *engine,
                                                    struct engine_snapshot *snapshot,
                                                    struct bytes from,
                                                    struct bytes to,
                                                    uint64_t skips_max)
{
    struct engine_snapshot *own = snapshot == NULL ? new_snapshot(engine) : NULL;
    struct engine_iterator *iterator =
        write_cache_iterator_new(own != NULL ? own : snapshot, from, to, skips_max);
    write_cache_snapshot_free(own);
    return iterator;
}

static struct engine_iterator *new_iterator(struct engine *engine,
                                            struct engine_snapshot *snapshot,
                                            struct bytes from,
                                            struct bytes to)
{
    return new_limited_iterator(engine, snapshot, from, to, 0);
}

/* ---- lifecycle ---- */

static const char *write_cache_error_text(const struct engine *engine)
{
    const struct engine *below = ((const struct write_cache *)(const void *)engine)->below;
    return below->ops->error_text(below);
}

/* Frees the vacant range's keys, and the gaps of scans. */
static void clear_vacancy(struct write_cache *write_cache)
{
    buf_deinit(&write_cache->vacant_from);
    buf_deinit(&write_cache->vacant_to);
    reset_gaps(&write_cache->scans, false);
}

static void write_cache_close(struct engine *engine)
{
    struct write_cache *write_cache = write_cache_of(engine);
    const struct flusher *flusher = &write_cache->options.flusher;
    if (write_cache->flushing != NULL) {
        (void)flusher->finish(flusher->context, FLUSHER_NOW, &write_cache->failure);
    }
    write_cache_end_sweeps(write_cache);
    clear_vacancy(write_cache);
    for (size_t i = 0; i <= write_cache->sealed_count; i++) {
        memtable_release(write_cache->layers[i]);
    }
    for (size_t i = 0; i < write_cache->pinned_count; i++) {
        memtable_release(write_cache->pinned[i]);
    }
    cache_loader_free(write_cache->loader);
    row_cache_deinit(&write_cache->cache);
    heap_free(write_cache->pinned);
    heap_free(write_cache);
}

struct engine *write_cache_new(struct engine *below, const struct write_cache_options *options)
{
    static const struct engine_ops ops = {
        .get = write_cache_get,
        .value_release = write_cache_value_release,
        .write = write_cache_write,
        .get_persisted = write_cache_get_persisted,
        .flush = write_cache_flush,
        .snapshot_new = new_snapshot,
        .snapshot_free = free_snapshot,
        .get_at = write_cache_get_at,
        .iterator_new = new_iterator,
        .iterator_new_limited = new_limited_iterator,
        .iterator_rest = write_cache_iterator_rest,
        .iterator_next = write_cache_iterator_next,
        .iterator_key = write_cache_iterator_key,
        .iterator_value = write_cache_iterator_value,
        .iterator_error = write_cache_iterator_error,
        .iterator_free = write_cache_iterator_free,
        .error_text = write_cache_error_text,
        .close = write_cache_close,
        .prefetch = write_cache_prefetch,
        .reader_new = new_reader,
        .is_full_of_snapshots = is_full_of_snapshots,
    };
    struct write_cache *write_cache = heap_alloc(sizeof *write_cache);
    write_cache->engine.ops = &ops;
    write_cache->below = below;
    list_init(&write_cache->snapshots);
    write_cache->lock = (struct layer_lock){.mutex = PTHREAD_MUTEX_INITIALIZER};
    write_cache->options = *options;
    write_cache->options.unflushed_max =
        options->unflushed_max > 0 ? options->unflushed_max : SIZE_MAX;
    write_cache->grace_size =
        min_u64(options->memory_max, write_cache->options.unflushed_max) / GRACE_PART;
    write_cache->scans.gaps.rows_min = options->gap_rows_min;
    write_cache->scans.gaps_below.rows_min = options->gap_rows_min;
    row_cache_init(&write_cache->cache,
                   (struct row_cache_options){.hash_seed = options->hash_seed,
                                              .uses_slabs = options->uses_slabs,
                                              .is_scan_only = options->is_scan_only});
    write_cache->layers[0] = memtable_new(&write_cache->cache, NULL);
    return &write_cache->engine;
}

struct write_cache_stats write_cache_stats(const struct engine *engine)
{
    const struct write_cache *write_cache = (const void *)engine;
    struct write_cache_stats stats = write_cache->stats;
    stats.seeks = write_cache->scans.seeks;
    stats.rows = write_cache->scans.rows;
    stats.skipped = write_cache->scans.skipped;
    stats.memory = write_cache_memory(write_cache);
    for (size_t i = 0; i <= write_cache->sealed_count; i++) {
        stats.unflushed += memtable_written_size(write_cache->layers[i]);
    }
    if (write_cache->failure == Q_OK) {
        stats.dirty_layers = write_cache->sealed_count + memtable_is_dirty(write_cache->layers[0]);
    }
    return stats;
}

bool write_cache_is_stalled(struct engine *engine)
{
    struct write_cache *write_cache = write_cache_of(engine);
    if (!is_full(write_cache) || write_cache_advance(write_cache, false) != Q_OK ||
        !is_full(write_cache)) {
        write_cache->grace_until = write_cache->stats.written + write_cache->grace_size;
        return false;
    }
    note_stall(write_cache);
    return true;
}

static bool is_vacated(const struct write_cache *write_cache)
{
    return write_cache->vacating == NULL && write_cache->vacated_count <= VACATED_MAX;
}

int write_cache_vacate(struct engine *engine, struct bytes from, struct bytes to, bool wait)
{
    struct write_cache *write_cache = write_cache_of(engine);
    Q_CHECK(bytes_compare(from, to) < 0);
    if (buf_size(&write_cache->vacant_to) == 0) {
        const struct engine_operation deletion = {ENGINE_DELETE_RANGE, from, to};
        buf_append(&write_cache->vacant_from, from);
        buf_append(&write_cache->vacant_to, to);
        reset_gaps(&write_cache->scans, true);
        write_few(write_cache, &deletion, 1);
        write_cache->vacating = write_cache->layers[0];
        write_cache->wants_flush = true;
    }
    int err = write_cache_advance(write_cache, false);
    for (size_t i = 0; err == Q_OK && !is_vacated(write_cache) && (wait || i < VACATE_SWEEPS);
         i++) {
        write_cache_sweep(write_cache);
        err = write_cache_advance(write_cache, wait);
    }
    return err == Q_OK && !is_vacated(write_cache) ? Q_EAGAIN : err;
}

void write_cache_end_vacancy(struct engine *engine)
{
    struct write_cache *write_cache = write_cache_of(engine);
    cache_loader_note_ingestion(write_cache->loader, buf_bytes(&write_cache->vacant_from),
                                buf_bytes(&write_cache->vacant_to));
    clear_vacancy(write_cache);
    row_cache_forget(&write_cache->cache, memtable_epoch(write_cache->layers[0]));
    atomic_fetch_add(&write_cache->below_version, 1);
    write_cache->vacating = NULL;
}

size_t write_cache_unflushed_size(struct engine *engine, struct bytes from, struct bytes to)
{
    struct write_cache *write_cache = write_cache_of(engine);
    size_t size = 0;
    layer_lock_enter(&write_cache->lock);
    for (size_t i = 0; i <= write_cache->sealed_count; i++) {
        size += memtable_size_of(write_cache->layers[i], from, to);
    }
    layer_lock_leave(&write_cache->lock);
    return size;
}

uint64_t write_cache_deleted_size(struct engine *engine, range_size_fn size_of, void *context)
{
    const struct write_cache *write_cache = write_cache_of(engine);
    uint64_t size = 0;
    for (size_t i = 0; i <= write_cache->sealed_count; i++) {
        size += memtable_ranges_size(write_cache->layers[i], size_of, context);
    }
    return size;
}
