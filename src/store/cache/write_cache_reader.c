#include "store/cache/write_cache_reader.h"

#include "base/os/heap.h"

struct table_reader {
    struct engine engine; /* First, so that a struct engine is a struct table_reader. */
    struct engine_ops ops;
    struct table_parts table;
    struct engine *below; /* Owned: a reader of table.below. */
    struct table_scans scans;
};

static struct table_reader *reader_of_engine(struct engine *engine)
{
    return (struct table_reader *)(void *)engine;
}

/* A reader hears of no writes, so its gaps last only while the table's keep their version. */
static void follow_gaps(struct gaps *own, const struct gaps *of_table)
{
    if (own->version != of_table->version) {
        gaps_clear(own);
    }
    own->version = of_table->version;
    own->rows_min = of_table->rows_min;
}

static struct engine_snapshot *reader_snapshot_new(struct engine *engine)
{
    struct table_reader *reader = reader_of_engine(engine);
    const struct table_parts *table = &reader->table;
    follow_gaps(&reader->scans.gaps, &table->scans->gaps);
    follow_gaps(&reader->scans.gaps_below, &table->scans->gaps_below);
    reader->scans.ignores_gaps = table->scans->ignores_gaps;
    layer_lock_enter(table->lock);
    struct engine_snapshot *snapshot =
        table_snapshot_new(reader->below, &reader->scans, table->layers, 1 + *table->sealed_count);
    layer_lock_leave(table->lock);
    table->lock->snapshot_count++;
    return snapshot;
}

static void reader_snapshot_free(struct engine *engine, struct engine_snapshot *snapshot)
{
    struct table_reader *reader = reader_of_engine(engine);
    table_snapshot_free(snapshot);
    reader->table.lock->snapshot_count--;
    reader->table.scans->seeks += reader->scans.seeks;
    reader->table.scans->skipped += reader->scans.skipped;
    reader->table.scans->rows += reader->scans.rows;
    reader->scans.rows = 0;
    reader->scans.seeks = 0;
    reader->scans.skipped = 0;
}

static int reader_get_at(struct engine *engine,
                         struct engine_snapshot *snapshot,
                         struct bytes key,
                         struct engine_value *out_value)
{
    reader_of_engine(engine)->scans.rows++;
    return table_snapshot_get(snapshot, key, out_value);
}

static struct engine_iterator *reader_iterator_new(struct engine *engine,
                                                   struct engine_snapshot *snapshot,
                                                   struct bytes from,
                                                   struct bytes to)
{
    (void)engine;
    return table_iterator_new(snapshot, from, to);
}

static const char *reader_error_text(const struct engine *engine)
{
    const struct engine *below = ((const struct table_reader *)(const void *)engine)->below;
    return below->ops->error_text(below);
}

static void reader_close(struct engine *engine)
{
    struct table_reader *reader = reader_of_engine(engine);
    engine_reader_free(reader->table.below, reader->below);
    gaps_clear(&reader->scans.gaps);
    gaps_clear(&reader->scans.gaps_below);
    heap_free(reader);
}

struct engine *table_reader_new(struct table_parts table)
{
    struct table_reader *reader = heap_alloc(sizeof *reader);
    reader->table = table;
    reader->below = engine_reader_new(table.below);
    reader->scans.mutex = &table.lock->mutex;
    reader->ops = (struct engine_ops){
        .value_release = reader->below->ops->value_release, /* A layer's value has no pin. */
        .snapshot_new = reader_snapshot_new,
        .snapshot_free = reader_snapshot_free,
        .get_at = reader_get_at,
        .iterator_new = reader_iterator_new,
        .iterator_next = table_iterator_next,
        .iterator_key = table_iterator_key,
        .iterator_value = table_iterator_value,
        .iterator_error = table_iterator_error,
        .iterator_free = table_iterator_free,
        .error_text = reader_error_text,
        .close = reader_close};
    reader->engine.ops = &reader->ops;
    return &reader->engine;
}
