#include "store/table.h"

#include "base/check.h"
#include "base/err.h"
#include "base/os/heap.h"
#include "store/table_view.h"

/* A layer is sealed when it has this part of the memory. */
#define SHARES 4
/* One whose rows are written again and again saves that much flushing, and may have so many halves
 * of a share, if this part of its keys were written more than once. */
#define HOT_HALF_SHARES 5
#define HOT_PART        8
/* With less a layer would be full before its first row. */
#define SHARE_MIN 4096
/* Of a layer's share, for each key that its hash is prepared for: the hash takes a third at most.
 */
#define KEY_SHARE_SIZE 128
/* A value is large from this size on, and one of a quarter of that may stand for its deletion. */
#define LARGE_SIZE 1024
/* Taken to be freed by deleting a row that no layer has, and a range. */
#define UNKNOWN_ROW_SIZE   4096
#define UNKNOWN_RANGE_SIZE ((size_t)1024 * 1024)

_Static_assert(SHARES <= TABLE_LAYERS_MAX, "unflushed layers cannot be evicted");

struct table {
    struct engine engine; /* First, so that a struct engine is a struct table. */
    struct engine *below;
    struct table_options options;
    struct memtable *layers[TABLE_LAYERS_MAX]; /* Held; newest first, which is the active one. */
    size_t layer_count;
    size_t sealed_count;       /* Behind the active one, not flushed yet. Invariant: < SHARES. */
    struct memtable *flushing; /* The oldest sealed one, while the flusher has it. */
    struct memtable **pinned;  /* Owned array, each held: evicted, but a snapshot still reads it. */
    size_t pinned_count;
    size_t pinned_size; /* Their bytes. */
    bool wants_flush;   /* Of the active one, as soon as the flusher is free. */
    bool is_stalled;
    bool has_read_large; /* Since the last write. */
    int failure;
    struct table_stats stats;
};

static struct table *table_of(struct engine *engine)
{
    return (struct table *)(void *)engine;
}

/* ---- layers ---- */

/* What snapshots keep alive makes the other layers smaller, down to a quarter. */
static size_t share_of(const struct table *table)
{
    const size_t max = table->options.memory_max;
    const size_t left = table->pinned_size < max - max / 4 ? max - table->pinned_size : max / 4;
    const size_t share = left / SHARES;
    return share > SHARE_MIN ? share : SHARE_MIN;
}

static size_t memory_of(const struct table *table)
{
    size_t size = 0;
    for (size_t i = 0; i < table->layer_count; i++) {
        size += memtable_size(table->layers[i]);
    }
    return size;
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
    table->pinned_size += memtable_size(layer);
}

/* Frees the evicted layers that nobody reads any more. */
static void sweep_pinned(struct table *table)
{
    for (size_t i = table->pinned_count; i > 0; i--) {
        struct memtable *layer = table->pinned[i - 1];
        if (!memtable_is_shared(layer)) {
            table->pinned[i - 1] = table->pinned[--table->pinned_count];
            table->pinned_size -= memtable_size(layer);
            memtable_release(layer);
        }
    }
}

static size_t unflushed_memory(const struct table *table)
{
    size_t size = 0;
    for (size_t i = 0; i <= table->sealed_count; i++) {
        size += memtable_size(table->layers[i]);
    }
    return size;
}

/* Drops flushed layers until the memory is within its bound, and at most `count_max` are left. */
static void evict(struct table *table, size_t count_max)
{
    while (table->layer_count > 1 + table->sealed_count &&
           (table->layer_count > count_max || memory_of(table) > SHARES * share_of(table))) {
        drop_layer(table, table->layers[--table->layer_count]);
    }
}

static bool may_seal(const struct table *table)
{
    return table->sealed_count + 1 < SHARES;
}

static void seal(struct table *table)
{
    Q_CHECK(may_seal(table));
    evict(table, TABLE_LAYERS_MAX - 1);
    /* The next stretch of time is likely to be like the last: its hash need not grow in steps. */
    const size_t last = memtable_key_count(table->layers[0]);
    const size_t most = share_of(table) / KEY_SHARE_SIZE;
    memmove(&table->layers[1], &table->layers[0], table->layer_count * sizeof(struct memtable *));
    table->layers[0] = memtable_new(last < most ? last : most, table->options.hash_seed);
    table->layer_count++;
    table->sealed_count++;
    table->wants_flush = false;
    table->stats.freed = 0;
}

static bool is_due(const struct table *table)
{
    const struct memtable *active = table->layers[0];
    const size_t size = memtable_size(active);
    const bool is_hot = memtable_rewritten_count(active) > memtable_key_count(active) / HOT_PART;
    return size >= (is_hot ? share_of(table) / 2 * HOT_HALF_SHARES : share_of(table));
}

/* After `advance`: the active layer takes no more until a flush has ended. */
static bool is_full(const struct table *table)
{
    return table->sealed_count > 0 &&
           (is_due(table) || unflushed_memory(table) >= SHARES * share_of(table));
}

static enum flusher_need need_of(const struct table *table)
{
    const bool is_short = unflushed_memory(table) > (SHARES - 1) * share_of(table);
    return table->sealed_count > 1 || is_short ? FLUSHER_SOON : FLUSHER_ANY_TIME;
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

/* Takes note of a job that has ended (`wait` until it has), seals what is due and may be, and
 * starts the next job. Returns the failure of any flush so far. */
static int advance(struct table *table, bool wait)
{
    const struct flusher *flusher = &table->options.flusher;
    if (table->flushing != NULL &&
        flusher->finish(flusher->context, wait ? FLUSHER_NOW : need_of(table), &table->failure)) {
        table->flushing = NULL;
        table->sealed_count -= table->failure == Q_OK;
        table->stats.flushes++;
        table->is_stalled = false;
    }
    if (table->failure != Q_OK) {
        return table->failure;
    }
    sweep_pinned(table);
    evict(table, TABLE_LAYERS_MAX);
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
    int err = advance(table, false);
    while (wait && err == Q_OK && table->flushing != NULL) {
        err = advance(table, true);
    }
    return err;
}

/* The index of the newest layer that knows of the key, as memtable_get has it; else layer_count. */
static size_t look_up(const struct table *table, struct bytes key, const struct row **out_row)
{
    const uint64_t hash = memtable_hash(table->layers[0], key);
    size_t i = 0;
    while (i < table->layer_count && !memtable_get(table->layers[i], hash, key, out_row)) {
        i++;
    }
    return i;
}

static size_t freed_by(const struct table *table, const struct engine_operation *operation)
{
    if (operation->kind == ENGINE_DELETE_RANGE) {
        return UNKNOWN_RANGE_SIZE;
    }
    const bool is_put = operation->kind == ENGINE_PUT;
    if (is_put && (!table->has_read_large || operation->value.size >= LARGE_SIZE / 4)) {
        return 0;
    }
    const struct row *old = NULL;
    const size_t depth = look_up(table, operation->key, &old);
    if (depth == table->layer_count) {
        return is_put ? 0 : UNKNOWN_ROW_SIZE;
    }
    const bool is_below = old != NULL && (depth > 0 || old->kind == ROW_CACHED);
    return is_below && (!is_put || old->value_size >= LARGE_SIZE)
               ? (size_t)old->key_size + old->value_size
               : 0;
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
    int err = advance(table, false);
    while (err == Q_OK && is_full(table)) {
        note_stall(table);
        err = advance(table, true);
    }
    if (err == Q_OK) {
        for (size_t i = 0; i < count; i++) {
            table->stats.freed += freed_by(table, &operations[i]);
            table->stats.written += operations[i].key.size + operations[i].value.size;
        }
        table->has_read_large = false;
        memtable_write(table->layers[0], operations, count);
    }
    return err;
}

/* ---- reading ---- */

static struct engine_value pin(struct memtable *layer, const struct row *row)
{
    memtable_pin(layer);
    return (struct engine_value){.bytes = row_value(row), .pin = layer};
}

/* Turns a value of the engine below into one of ours: cached, or in a layer that goes with it. */
static void take_over(struct table *table, struct bytes key, struct engine_value *value, bool keep)
{
    struct memtable *layer = keep ? table->layers[0] : memtable_new(1, 0);
    const struct row *row = memtable_cache(layer, key, value->bytes);
    engine_value_release(table->below, value);
    *value = pin(layer, row);
    if (!keep) {
        memtable_release(layer);
    }
}

static int table_get(struct engine *engine, struct bytes key, struct engine_value *out_value)
{
    struct table *table = table_of(engine);
    const struct row *row = NULL;
    const size_t depth = look_up(table, key, &row);
    if (depth < table->layer_count) {
        table->stats.hits++;
        if (row == NULL) {
            return Q_ENOTFOUND;
        }
        table->has_read_large |= row->value_size >= LARGE_SIZE;
        *out_value = pin(table->layers[depth], row);
        return Q_OK;
    }
    table->stats.misses++;
    const int err = engine_get(table->below, key, out_value);
    if (err == Q_OK) {
        table->has_read_large |= out_value->bytes.size >= LARGE_SIZE;
        (void)advance(table, false); /* What can be read is right, whatever became of a flush. */
        take_over(table, key, out_value, !is_full(table));
    }
    return err;
}

/* Layer by layer: the slots of all keys that are not found yet, then their rows. */
static void table_prefetch(struct engine *engine, const struct bytes *keys, size_t count)
{
    const struct table *table = table_of(engine);
    Q_CHECK(count <= ENGINE_PREFETCH_MAX);
    uint64_t hashes[ENGINE_PREFETCH_MAX];
    for (size_t i = 0; i < count; i++) {
        hashes[i] = memtable_hash(table->layers[0], keys[i]);
    }
    for (size_t depth = 0; depth < table->layer_count && count > 0; depth++) {
        const struct memtable *layer = table->layers[depth];
        for (size_t i = 0; i < count; i++) {
            memtable_prefetch(layer, hashes[i]);
        }
        size_t left = 0;
        for (size_t i = 0; i < count; i++) {
            if (!memtable_prefetch_row(layer, hashes[i])) {
                hashes[left++] = hashes[i];
            }
        }
        count = left;
    }
}

static int table_get_persisted(struct engine *engine,
                               struct bytes key,
                               struct engine_value *out_value)
{
    struct table *table = table_of(engine);
    int err = advance(table, false);
    if (err == Q_OK) {
        err = table->below->ops->get_persisted(table->below, key, out_value);
    }
    if (err == Q_OK) {
        take_over(table, key, out_value, false);
    }
    return err;
}

static void table_value_release(struct engine_value *value)
{
    if (value->pin != NULL) {
        memtable_unpin(value->pin);
    }
    *value = (struct engine_value){.pin = NULL};
}

static struct engine_snapshot *new_snapshot(struct engine *engine)
{
    const struct table *table = table_of(engine);
    return table_snapshot_new(table->below, table->layers, 1 + table->sealed_count);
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
    for (size_t i = 0; i < table->layer_count; i++) {
        memtable_release(table->layers[i]);
    }
    for (size_t i = 0; i < table->pinned_count; i++) {
        memtable_release(table->pinned[i]);
    }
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
        .iterator_new = new_iterator,
        .iterator_next = table_iterator_next,
        .iterator_key = table_iterator_key,
        .iterator_value = table_iterator_value,
        .iterator_error = table_iterator_error,
        .iterator_free = table_iterator_free,
        .error_text = table_error_text,
        .close = table_close,
        .prefetch = table_prefetch,
    };
    struct table *table = heap_alloc(sizeof *table);
    table->engine.ops = &ops;
    table->below = below;
    table->options = *options;
    table->layers[0] = memtable_new(0, options->hash_seed);
    table->layer_count = 1;
    return &table->engine;
}

struct table_stats table_stats(const struct engine *engine)
{
    const struct table *table = (const void *)engine;
    struct table_stats stats = table->stats;
    stats.memory = memory_of(table);
    for (size_t i = 0; i < table->pinned_count; i++) {
        stats.memory += memtable_is_shared(table->pinned[i]) ? memtable_size(table->pinned[i]) : 0;
    }
    for (size_t i = 0; i <= table->sealed_count; i++) {
        stats.unflushed += memtable_written_size(table->layers[i]);
    }
    return stats;
}

void table_poll(struct engine *engine)
{
    (void)advance(table_of(engine), false); /* A failure stays, for the next write. */
}

bool table_is_stalled(struct engine *engine)
{
    struct table *table = table_of(engine);
    if (!is_full(table) || advance(table, false) != Q_OK || !is_full(table)) {
        return false;
    }
    note_stall(table);
    return true;
}

size_t table_unflushed_size(const struct engine *engine, struct bytes from, struct bytes to)
{
    const struct table *table = (const void *)engine;
    size_t size = 0;
    for (size_t i = 0; i <= table->sealed_count; i++) {
        size += memtable_size_of(table->layers[i], from, to);
    }
    return size;
}
