#include "store/cache/write_cache_reader.h"

#include "base/err.h"
#include "base/os/heap.h"
#include "base/short_bytes.h"

struct write_cache_reader {
    struct engine engine; /* First, so that a struct engine is a struct write_cache_reader. */
    struct engine_ops ops;
    struct write_cache_parts write_cache;
    struct engine *below; /* Owned: a reader of write_cache.below. */
    struct write_cache_scans scans;
};

static struct write_cache_reader *reader_of_engine(struct engine *engine)
{
    return (struct write_cache_reader *)(void *)engine;
}

/* Keeps the reader's gaps (key ranges without live rows) in step with the cache's. A reader is not
 * told of writes, so it forgets its gaps whenever the version of the cache's gaps has changed. */
static void follow_gaps(struct gaps *own, const struct gaps *of_cache)
{
    if (own->version != of_cache->version) {
        gaps_clear(own);
    }
    own->version = of_cache->version;
    own->rows_min = of_cache->rows_min;
}

static struct engine_snapshot *reader_snapshot_new(struct engine *engine)
{
    struct write_cache_reader *reader = reader_of_engine(engine);
    const struct write_cache_parts *write_cache = &reader->write_cache;
    follow_gaps(&reader->scans.gaps, &write_cache->scans->gaps);
    follow_gaps(&reader->scans.gaps_below, &write_cache->scans->gaps_below);
    reader->scans.ignores_gaps = write_cache->scans->ignores_gaps;
    struct write_cache_parts own = *write_cache;
    own.below = reader->below;
    own.scans = &reader->scans;
    struct engine_snapshot *snapshot = write_cache_snapshot_new(own);
    write_cache->lock->snapshot_count++;
    return snapshot;
}

static void reader_snapshot_free(struct engine *engine, struct engine_snapshot *snapshot)
{
    struct write_cache_reader *reader = reader_of_engine(engine);
    write_cache_snapshot_free(snapshot);
    reader->write_cache.lock->snapshot_count--;
    reader->write_cache.scans->seeks += reader->scans.seeks;
    reader->write_cache.scans->skipped += reader->scans.skipped;
    reader->write_cache.scans->rows += reader->scans.rows;
    reader->scans.rows = 0;
    reader->scans.seeks = 0;
    reader->scans.skipped = 0;
}

/* Copies the value, because the snapshot may release the layer that has it. */
static int reader_get_at(struct engine *engine,
                         struct engine_snapshot *snapshot,
                         struct bytes key,
                         struct engine_value *out_value)
{
    struct engine_value found;
    const int err = write_cache_snapshot_get(snapshot, key, &found);
    if (err != Q_OK) {
        return err;
    }
    uint8_t *copy = heap_alloc_raw(found.bytes.size + 1);
    *out_value = (struct engine_value){short_bytes_copy(copy, found.bytes), copy};
    if (found.pin != NULL) {
        engine_value_release(reader_of_engine(engine)->below, &found);
    }
    return Q_OK;
}

static void reader_value_release(struct engine_value *value)
{
    heap_free(value->pin);
    *value = (struct engine_value){.pin = NULL};
}

static struct engine_iterator *reader_iterator_new(struct engine *engine,
                                                   struct engine_snapshot *snapshot,
                                                   struct bytes from,
                                                   struct bytes to)
{
    (void)engine;
    return write_cache_iterator_new(snapshot, from, to, 0);
}

static const char *reader_error_text(const struct engine *engine)
{
    const struct engine *below = ((const struct write_cache_reader *)(const void *)engine)->below;
    return below->ops->error_text(below);
}

static void reader_close(struct engine *engine)
{
    struct write_cache_reader *reader = reader_of_engine(engine);
    engine_reader_free(reader->write_cache.below, reader->below);
    gaps_clear(&reader->scans.gaps);
    gaps_clear(&reader->scans.gaps_below);
    heap_free(reader);
}

struct engine *write_cache_reader_new(struct write_cache_parts write_cache)
{
    struct write_cache_reader *reader = heap_alloc(sizeof *reader);
    reader->write_cache = write_cache;
    reader->below = engine_reader_new(write_cache.below);
    reader->scans.mutex = &write_cache.lock->mutex;
    reader->ops = (struct engine_ops){.value_release = reader_value_release,
                                      .snapshot_new = reader_snapshot_new,
                                      .snapshot_free = reader_snapshot_free,
                                      .snapshot_lend = write_cache_snapshot_lend,
                                      .get_at = reader_get_at,
                                      .iterator_new = reader_iterator_new,
                                      .iterator_next = write_cache_iterator_next,
                                      .iterator_key = write_cache_iterator_key,
                                      .iterator_value = write_cache_iterator_value,
                                      .iterator_error = write_cache_iterator_error,
                                      .iterator_free = write_cache_iterator_free,
                                      .error_text = reader_error_text,
                                      .close = reader_close};
    reader->engine.ops = &reader->ops;
    return &reader->engine;
}
