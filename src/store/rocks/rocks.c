/* The storage engine (store/engine.h) on RocksDB. Nothing of RocksDB's C API, including its error
 * texts, is exposed outside store/rocks.
 *
 * There is one column family: with RocksDB's WAL off, flushing one family of several could, after a
 * crash, leave the applied index without its data or the reverse.
 */
#include "base/err.h"
#include "base/os/buf.h"
#include "base/os/heap.h"
#include "base/os/thread.h"
#include "store/engine.h"
#include "store/rocks/compaction_gate.h"
#include "store/rocks/disk_speed.h"
#include "store/rocks/rocks_below_cache.h"
#include "store/rocks/rocks_fetch.h"
#include "store/rocks/rocks_filter.h"
#include "store/rocks/rocks_ingester.h"
#include "store/rocks/rocks_load.h"
#include "store/rocks/rocks_options.h"
#include "store/rocks/rocks_properties.h"
#include "store/rocks/rocks_reclaim.h"
#include "store/rocks/rocks_skip.h"

#include <rocksdb/c.h>
#include <stdatomic.h>
#include <stdio.h>

#define ERROR_TEXT_SIZE 256

#define ADVICE                                                                                     \
    "if the disk is sound, files below are damaged or missing: leave this node stopped, keep its " \
    "directory, and let the others go on; started on an empty one it comes back as a new member"

/* rocks_fetch reads ahead by at most 1/AHEAD_PART of the block cache. */
#define AHEAD_PART 16
/* Below the write-back cache, 1/FILTER_PART of the configured block cache goes to the Bloom filter
 * of all keys (store/rocks/rocks_filter.h). */
#define FILTER_PART 4
/* Row counts are summed exactly for up to this many table files. RocksDB keeps that many open, so
 * their properties are in memory. */
#define MEASURED_FILES_MAX 400

/* State of a try: reads between rocks_begin_try and rocks_end_try, which fail instead of waiting
 * for a slow disk. */
struct attempt {
    bool is_on;
    bool may_miss;
    bool has_missed;
    bool is_scan;
    struct buf key; /* Owned, like `to`: where the first miss happened. */
    struct buf to;
};

struct rocks {
    struct engine engine; /* First, so that a struct engine is a struct rocks. */
    /* Owned. */
    rocksdb_t *db;
    rocksdb_options_t *options;
    rocksdb_readoptions_t *read;
    rocksdb_readoptions_t *read_cached;
    rocksdb_readoptions_t *read_persisted;
    rocksdb_writeoptions_t *write;
    struct rocks_loader *loader; /* NULL unless below the write-back cache. */
    struct reclaimer *reclaimer; /* NULL without `loader`. */
    struct rocks_filter *filter; /* NULL without `loader`. */
    bool is_reader;              /* Made by reader_new: borrows `db`, and owns nothing. */
    size_t cache_size;
    struct disk_speed speed;
    struct read_timer timer;
    struct attempt attempt;
    char read_error[ERROR_TEXT_SIZE];
    /* Writes and flushes may come from another thread, so only their first failure is stored. */
    char write_error[ERROR_TEXT_SIZE];
    atomic_bool has_write_error;
};

struct engine_snapshot {
    const rocksdb_snapshot_t *snapshot;
    rocksdb_readoptions_t *read; /* Owned; NULL until the first get. */
};

struct engine_iterator {
    struct rocks *rocks; /* Borrowed. */
    /* Owned. */
    struct rocks_cursor cursor;
    rocksdb_readoptions_t *read;
    rocksdb_perfcontext_t *counters;
    char *to; /* RocksDB borrows the bound. */
    size_t to_size;
    pthread_t thread; /* The thread that `counters` belongs to. */
    uint64_t skipped;
    uint64_t skips_max; /* 0 = no limit. */
    bool may_miss;
    bool is_started;
    bool is_done;
};

static struct rocks *rocks_of(struct engine *engine)
{
    return (struct rocks *)(void *)engine;
}

static const char *text_of(struct bytes bytes)
{
    return bytes.size > 0 ? (const char *)bytes.data : "";
}

static bool starts_with(const char *text, const char *start)
{
    return strncmp(text, start, strlen(start)) == 0;
}

/* Translates RocksDB's error text, and keeps a copy. NULL is Q_OK. */
static int translate_error(const char *text, char out_copy[ERROR_TEXT_SIZE])
{
    if (text == NULL) {
        return Q_OK;
    }
    (void)snprintf(out_copy, ERROR_TEXT_SIZE, "%s", text);
    int err = Q_EIO;
    if (strstr(text, "No space left on device") != NULL || strstr(text, "NoSpace") != NULL) {
        err = Q_ENOSPC;
    } else if (starts_with(text, "Corruption")) {
        err = Q_ECORRUPT;
    } else if (starts_with(text, "Result incomplete")) {
        err = Q_EAGAIN; /* Only with ROCKS_READ_TIER_CACHE. */
    } else if (starts_with(text, "Operation failed. Try again")) {
        err = Q_EBUSY; /* A flush without `wait` while writes are stopped. */
    }
    return err;
}

/* As translate_error, and frees the text. */
static int take_error(char *text, char out_copy[ERROR_TEXT_SIZE])
{
    const int err = translate_error(text, out_copy);
    rocksdb_free(text);
    return err;
}

static int take_write_error(struct rocks *rocks, char *text)
{
    char copy[ERROR_TEXT_SIZE];
    const int err = take_error(text, copy);
    if (err != Q_OK && err != Q_EBUSY && !atomic_load(&rocks->has_write_error)) {
        memcpy(rocks->write_error, copy, sizeof copy);
        atomic_store(&rocks->has_write_error, true);
    }
    return err;
}

static rocksdb_readoptions_t *new_read_options(int tier)
{
    rocksdb_readoptions_t *read = rocksdb_readoptions_create();
    rocksdb_readoptions_set_verify_checksums(read, 1); /* The default; damage must be detected. */
    rocksdb_readoptions_set_read_tier(read, tier);
    return read;
}

/* Returns RocksDB's text of an error, or NULL. `out_value` has a pin only if the key was found. */
static char *look_up(const struct rocks *rocks,
                     const rocksdb_readoptions_t *read,
                     struct bytes key,
                     struct engine_value *out_value)
{
    char *text = NULL;
    rocksdb_pinnableslice_t *pin =
        rocksdb_get_pinned(rocks->db, read, text_of(key), key.size, &text);
    size_t size = 0;
    const char *data = pin != NULL ? rocksdb_pinnableslice_value(pin, &size) : NULL;
    *out_value = (struct engine_value){.bytes = bytes_of(data, size), .pin = pin};
    return text;
}

static int get_with(struct engine *engine,
                    const rocksdb_readoptions_t *read,
                    struct bytes key,
                    struct engine_value *out_value)
{
    struct rocks *rocks = rocks_of(engine);
    const int err = take_error(look_up(rocks, read, key, out_value), rocks->read_error);
    return err == Q_OK && out_value->pin == NULL ? Q_ENOTFOUND : err;
}

static void note_miss(struct attempt *attempt, struct engine_miss miss)
{
    if (!attempt->has_missed) {
        attempt->has_missed = true;
        attempt->is_scan = miss.is_scan;
        buf_clear(&attempt->key);
        buf_append(&attempt->key, miss.key);
        buf_clear(&attempt->to);
        buf_append(&attempt->to, miss.to);
    }
}

static int get_newest(struct engine *engine, struct bytes key, struct engine_value *out_value)
{
    struct rocks *rocks = rocks_of(engine);
    if (rocks->attempt.may_miss) {
        const int err = get_with(engine, rocks->read_cached, key, out_value);
        if (err == Q_EAGAIN) {
            note_miss(&rocks->attempt, (struct engine_miss){.key = key});
        }
        if (err != Q_OK || out_value->bytes.size > 0) {
            return err;
        }
        /* An empty value may also be RocksDB's "the key may exist", for a file that is not open. */
        engine_value_release(engine, out_value);
    }
    read_timer_begin(&rocks->timer);
    const int err = get_with(engine, rocks->read, key, out_value);
    read_timer_end(&rocks->timer, &rocks->speed);
    return err;
}

static int rocks_get(struct engine *engine, struct bytes key, struct engine_value *out_value)
{
    const int err = get_newest(engine, key, out_value);
    if (err == Q_ENOTFOUND && rocks_of(engine)->filter != NULL) {
        rocks_filter_note_absent(rocks_of(engine)->filter);
    }
    return err;
}

static void rocks_prefetch(struct engine *engine, const struct bytes *keys, size_t count)
{
    const struct rocks_filter *filter = rocks_of(engine)->filter;
    for (size_t i = 0; filter != NULL && i < count; i++) {
        rocks_filter_prefetch(filter, keys[i]);
    }
}

static bool rocks_may_have(struct engine *engine, struct bytes key)
{
    const struct rocks_filter *filter = rocks_of(engine)->filter;
    return filter == NULL || rocks_filter_may_have(filter, key);
}

/* Returns the background error that has stopped RocksDB, which reports it even for an empty
 * write. */
static int background_error(struct rocks *rocks)
{
    rocksdb_writebatch_t *nothing = rocksdb_writebatch_create();
    char *text = NULL;
    rocksdb_write(rocks->db, rocks->write, nothing, &text);
    rocksdb_writebatch_destroy(nothing);
    const int err = take_error(text, rocks->read_error);
    if (err == Q_ECORRUPT || err == Q_ENOSPC) {
        return err;
    }
    (void)snprintf(rocks->read_error, ERROR_TEXT_SIZE,
                   "a flush or a compaction failed, see db/LOG");
    return Q_EIO;
}

static int rocks_get_persisted(struct engine *engine,
                               struct bytes key,
                               struct engine_value *out_value)
{
    /* Without this check, a failed background flush would go unnoticed until the next write. */
    if (rocks_number(rocks_of(engine)->db, ROCKS_BACKGROUND_ERRORS) > 0) {
        return background_error(rocks_of(engine));
    }
    return get_with(engine, rocks_of(engine)->read_persisted, key, out_value);
}

static void rocks_value_release(struct engine_value *value)
{
    rocksdb_pinnableslice_destroy(value->pin);
    *value = (struct engine_value){.pin = NULL};
}

static int rocks_write(struct engine *engine,
                       const struct engine_operation *operations,
                       size_t count)
{
    struct rocks *rocks = rocks_of(engine);
    if (rocks->loader != NULL) {
        reclaimer_sample(rocks->reclaimer, operations, count);
        rocks_loader_throttle(rocks->loader, rocks->db);
        const int err =
            take_write_error(rocks, rocks_load(rocks->loader, rocks->db, operations, count));
        rocks_filter_add(rocks->filter, operations, count);
        if (err == Q_OK) {
            reclaimer_loaded(rocks->reclaimer);
        }
        return err;
    }
    rocksdb_writebatch_t *batch = rocksdb_writebatch_create();
    for (size_t i = 0; i < count; i++) {
        const struct engine_operation *o = &operations[i];
        const char *key = text_of(o->key);
        const char *value = text_of(o->value);
        switch (o->kind) {
        case ENGINE_PUT:
            rocksdb_writebatch_put(batch, key, o->key.size, value, o->value.size);
            break;
        case ENGINE_DELETE: rocksdb_writebatch_delete(batch, key, o->key.size); break;
        case ENGINE_DELETE_RANGE:
            if (bytes_compare(o->key, o->value) < 0) {
                rocksdb_writebatch_delete_range(batch, key, o->key.size, value, o->value.size);
            }
            break;
        }
    }
    char *text = NULL;
    rocksdb_write(rocks->db, rocks->write, batch, &text);
    rocksdb_writebatch_destroy(batch);
    return take_write_error(rocks, text);
}

static int rocks_flush(struct engine *engine, bool wait)
{
    if (rocks_of(engine)->loader != NULL) {
        return Q_OK; /* Writes were durable at once; a flush would only wait for compactions. */
    }
    rocksdb_flushoptions_t *options = rocksdb_flushoptions_create();
    rocksdb_flushoptions_set_wait(options, wait);
    char *text = NULL;
    rocksdb_flush(rocks_of(engine)->db, options, &text);
    rocksdb_flushoptions_destroy(options);
    return take_write_error(rocks_of(engine), text);
}

static struct engine_snapshot *rocks_snapshot_new(struct engine *engine)
{
    struct engine_snapshot *snapshot = heap_alloc(sizeof *snapshot);
    snapshot->snapshot = rocksdb_create_snapshot(rocks_of(engine)->db);
    return snapshot;
}

static void rocks_snapshot_free(struct engine *engine, struct engine_snapshot *snapshot)
{
    if (snapshot != NULL) {
        rocksdb_release_snapshot(rocks_of(engine)->db, snapshot->snapshot);
        if (snapshot->read != NULL) {
            rocksdb_readoptions_destroy(snapshot->read);
        }
        heap_free(snapshot);
    }
}

static int rocks_get_at(struct engine *engine,
                        struct engine_snapshot *snapshot,
                        struct bytes key,
                        struct engine_value *out_value)
{
    if (snapshot->read == NULL) {
        snapshot->read = new_read_options(ROCKS_READ_TIER_ALL);
        rocksdb_readoptions_set_snapshot(snapshot->read, snapshot->snapshot);
    }
    return get_with(engine, snapshot->read, key, out_value);
}

/* The counters of the calling thread. The caller owns the handle. */
static rocksdb_perfcontext_t *thread_counters(void)
{
    rocksdb_set_perf_level(rocksdb_enable_count);
    return rocksdb_perfcontext_create();
}

static uint64_t skipped_by_thread(const struct engine_iterator *iterator)
{
    return rocksdb_perfcontext_metric(iterator->counters, rocksdb_internal_delete_skipped_count);
}

static struct engine_iterator *rocks_iterator_new_limited(struct engine *engine,
                                                          struct engine_snapshot *snapshot,
                                                          struct bytes from,
                                                          struct bytes to,
                                                          uint64_t skips_max)
{
    struct engine_iterator *iterator = heap_alloc(sizeof *iterator);
    iterator->rocks = rocks_of(engine);
    iterator->read = new_read_options(ROCKS_READ_TIER_ALL);
    /* A scan of a whole shard must not push the hot blocks out of the cache. */
    rocksdb_readoptions_set_fill_cache(iterator->read, 0);
    if (snapshot != NULL) {
        rocksdb_readoptions_set_snapshot(iterator->read, snapshot->snapshot);
    }
    if (to.size > 0) {
        iterator->to = heap_alloc_raw(to.size);
        iterator->to_size = to.size;
        memcpy(iterator->to, to.data, to.size);
        rocksdb_readoptions_set_iterate_upper_bound(iterator->read, iterator->to, to.size);
    }
    iterator->skips_max = skips_max;
    if (skips_max > 0) {
        rocks_skip_limit_moves(iterator->read);
    }
    iterator->may_miss = iterator->rocks->attempt.may_miss;
    if (iterator->may_miss) {
        rocksdb_readoptions_set_read_tier(iterator->read, ROCKS_READ_TIER_CACHE);
    }
    /* RocksDB does not allow an upper bound below the start. */
    iterator->is_done = to.size > 0 && bytes_compare(from, to) >= 0;
    rocks_cursor_open(&iterator->cursor, rocks_of(engine)->db, iterator->read);
    iterator->counters = thread_counters();
    iterator->thread = pthread_self();
    if (!iterator->is_done) {
        const uint64_t skipped_before = skipped_by_thread(iterator);
        read_timer_begin(&iterator->rocks->timer);
        rocks_cursor_seek(&iterator->cursor, from);
        read_timer_end(&iterator->rocks->timer, &iterator->rocks->speed);
        iterator->skipped = skipped_by_thread(iterator) - skipped_before;
    }
    return iterator;
}

static struct engine_iterator *rocks_iterator_new(struct engine *engine,
                                                  struct engine_snapshot *snapshot,
                                                  struct bytes from,
                                                  struct bytes to)
{
    return rocks_iterator_new_limited(engine, snapshot, from, to, 0);
}

static struct bytes rocks_iterator_key(const struct engine_iterator *iterator)
{
    return rocks_cursor_key(&iterator->cursor);
}

static int rocks_iterator_error(const struct engine_iterator *iterator)
{
    return translate_error(iterator->cursor.error, iterator->rocks->read_error);
}

static bool rocks_iterator_next(struct engine_iterator *iterator)
{
    if (iterator->is_done) {
        return false;
    }
    struct rocks *rocks = iterator->rocks;
    if (rocks->is_reader && !pthread_equal(iterator->thread, pthread_self())) {
        rocksdb_perfcontext_destroy(iterator->counters);
        iterator->counters = thread_counters();
        iterator->thread = pthread_self();
    }
    const uint64_t skipped_before = skipped_by_thread(iterator);
    if (iterator->is_started && rocks->attempt.is_on && !iterator->may_miss) {
        read_timer_begin(&rocks->timer);
        rocks_cursor_advance(&iterator->cursor);
        read_timer_end(&rocks->timer, &rocks->speed);
    } else if (iterator->is_started) {
        rocks_cursor_advance(&iterator->cursor);
    }
    if (iterator->cursor.has_met_deleted_run) {
        rocks_skip_deleted(&iterator->cursor,
                           &(struct rocks_skip){rocks->db, iterator->read, iterator->counters,
                                                bytes_of(iterator->to, iterator->to_size),
                                                iterator->skips_max});
    }
    iterator->skipped += skipped_by_thread(iterator) - skipped_before;
    iterator->is_started = true;
    iterator->is_done = !iterator->cursor.is_valid;
    if (iterator->may_miss && rocks_iterator_error(iterator) == Q_EAGAIN) {
        note_miss(&rocks->attempt,
                  (struct engine_miss){.key = buf_bytes(&iterator->cursor.position),
                                       .is_scan = true,
                                       .to = bytes_of(iterator->to, iterator->to_size)});
    }
    return !iterator->is_done;
}

static struct bytes rocks_iterator_value(const struct engine_iterator *iterator)
{
    return rocks_cursor_value(&iterator->cursor);
}

static struct bytes rocks_iterator_rest(const struct engine_iterator *iterator)
{
    const struct rocks_cursor *cursor = &iterator->cursor;
    return cursor->has_met_deleted_run ? buf_bytes(&cursor->position) : (struct bytes){0};
}

static uint64_t rocks_iterator_take_skipped(struct engine_iterator *iterator)
{
    const uint64_t skipped = iterator->skipped;
    iterator->skipped = 0;
    return skipped;
}

static void rocks_iterator_free(struct engine_iterator *iterator)
{
    if (iterator != NULL) {
        rocks_cursor_close(&iterator->cursor);
        rocksdb_readoptions_destroy(iterator->read);
        rocksdb_perfcontext_destroy(iterator->counters);
        heap_free(iterator->to);
        heap_free(iterator);
    }
}

static const char *rocks_error_text(const struct engine *engine)
{
    const struct rocks *rocks = (const void *)engine;
    return atomic_load(&rocks->has_write_error) ? rocks->write_error : rocks->read_error;
}

static struct engine *rocks_reader_new(struct engine *engine)
{
    struct rocks *reader = heap_alloc(sizeof *reader);
    reader->engine.ops = engine->ops;
    reader->db = rocks_of(engine)->db;
    reader->is_reader = true;
    return &reader->engine;
}

static void rocks_close(struct engine *engine)
{
    if (engine == NULL || rocks_of(engine)->is_reader) {
        heap_free(engine);
        return;
    }
    struct rocks *rocks = rocks_of(engine);
    if (rocks->loader != NULL) {
        /* Wakes a compaction that waits for memory. */
        (void)compaction_gate_update(rocks_compaction_gate(engine), COMPACTION_UNLIMITED);
    }
    rocks_filter_free(rocks->filter);
    reclaimer_free(rocks->reclaimer);
    if (rocks->db != NULL) {
        rocksdb_cancel_all_background_work(rocks->db, 1);
        rocksdb_close(rocks->db);
    }
    rocks_loader_free(rocks->loader);
    rocksdb_writeoptions_destroy(rocks->write);
    rocksdb_readoptions_destroy(rocks->read_persisted);
    rocksdb_readoptions_destroy(rocks->read_cached);
    rocksdb_readoptions_destroy(rocks->read);
    buf_deinit(&rocks->attempt.key);
    buf_deinit(&rocks->attempt.to);
    rocksdb_options_destroy(rocks->options);
    heap_free(rocks);
}

struct open_mode {
    size_t cache_size;
    size_t filter_size;
    bool to_read;
    const struct rocks_settings *settings; /* Not NULL: below the write-back cache. */
};

static const struct engine_ops ENGINE_OPS = {
    .get = rocks_get,
    .value_release = rocks_value_release,
    .write = rocks_write,
    .get_persisted = rocks_get_persisted,
    .flush = rocks_flush,
    .snapshot_new = rocks_snapshot_new,
    .snapshot_free = rocks_snapshot_free,
    .get_at = rocks_get_at,
    .iterator_new = rocks_iterator_new,
    .iterator_new_limited = rocks_iterator_new_limited,
    .iterator_rest = rocks_iterator_rest,
    .iterator_next = rocks_iterator_next,
    .iterator_key = rocks_iterator_key,
    .iterator_value = rocks_iterator_value,
    .iterator_error = rocks_iterator_error,
    .iterator_take_skipped = rocks_iterator_take_skipped,
    .iterator_free = rocks_iterator_free,
    .error_text = rocks_error_text,
    .close = rocks_close,
    .prefetch = rocks_prefetch,
    .may_have = rocks_may_have,
    .reader_new = rocks_reader_new,
};

static int open_in(const char *directory,
                   struct open_mode mode,
                   struct engine **out_engine,
                   char *error,
                   size_t error_size)
{
    struct rocks *rocks = heap_alloc(sizeof *rocks);
    rocks->engine.ops = &ENGINE_OPS;
    rocks->options = rocks_options_new(mode.cache_size);
    if (mode.settings != NULL) {
        rocksdb_options_set_disable_auto_compactions(rocks->options, mode.settings->starts_paused);
        rocks->loader = rocks_loader_new(directory, rocks->options, mode.settings);
    }
    rocks->cache_size = mode.cache_size;
    rocks->read = new_read_options(ROCKS_READ_TIER_ALL);
    rocks->read_cached = new_read_options(ROCKS_READ_TIER_CACHE);
    rocks->read_persisted = new_read_options(ROCKS_READ_TIER_PERSISTED);
    rocks->write = rocksdb_writeoptions_create();
    rocksdb_writeoptions_disable_WAL(rocks->write, 1);
    char *text = NULL;
    const sigset_t signals = thread_block_signals(); /* Opening starts RocksDB's threads. */
    rocks->db = mode.to_read ? rocksdb_open_for_read_only(rocks->options, directory, 0, &text)
                             : rocksdb_open(rocks->options, directory, &text);
    if (text != NULL && !mode.to_read) {
        rocks->db = rocks_open_after_failed_load(directory, rocks->options, &text);
    }
    thread_restore_signals(&signals);
    if (text != NULL) {
        (void)snprintf(error, error_size, "%s: cannot open the database: %s", directory, text);
        const int err = take_error(text, rocks->read_error);
        rocks_close(&rocks->engine);
        if (err != Q_ENOSPC) {
            const size_t size = strlen(error);
            (void)snprintf(error + size, error_size - size, "; " ADVICE);
        }
        return err;
    }
    if (rocks->loader != NULL) {
        rocks_loader_note_open(rocks->loader, rocks->db);
        rocks->reclaimer = reclaimer_new(directory, rocks->db, rocks->loader);
        reclaimer_note_options(rocks->reclaimer, rocks->options);
        rocks->filter =
            rocks_filter_new(rocks->db, rocks_loader_pace(rocks->loader), mode.filter_size);
    }
    *out_engine = &rocks->engine;
    return Q_OK;
}

int rocks_open(const char *directory, struct engine **out_engine, char *error, size_t error_size)
{
    const struct open_mode mode = {.cache_size = ROCKS_CACHE_SIZE_DEFAULT};
    return open_in(directory, mode, out_engine, error, error_size);
}

int rocks_open_to_read(const char *directory,
                       struct engine **out_engine,
                       char *error,
                       size_t error_size)
{
    const struct open_mode mode = {.cache_size = ROCKS_CACHE_SIZE_DEFAULT, .to_read = true};
    return open_in(directory, mode, out_engine, error, error_size);
}

int rocks_open_below_cache(const char *directory,
                           const struct rocks_settings *settings,
                           struct engine **out_engine,
                           char *error,
                           size_t error_size)
{
    const size_t filter_size = settings->cache_size / FILTER_PART;
    const struct open_mode mode = {.cache_size = settings->cache_size - filter_size,
                                   .filter_size = filter_size,
                                   .settings = settings};
    return open_in(directory, mode, out_engine, error, error_size);
}

bool rocks_is_slow(struct engine *engine)
{
    return disk_speed_is_slow(&rocks_of(engine)->speed);
}

void rocks_begin_try(struct engine *engine)
{
    struct attempt *attempt = &rocks_of(engine)->attempt;
    attempt->is_on = true;
    attempt->may_miss = rocks_is_slow(engine);
    attempt->has_missed = false;
}

bool rocks_end_try(struct engine *engine, struct engine_miss *out_miss)
{
    struct attempt *attempt = &rocks_of(engine)->attempt;
    attempt->is_on = false;
    attempt->may_miss = false;
    if (attempt->has_missed) {
        *out_miss = (struct engine_miss){buf_bytes(&attempt->key), attempt->is_scan,
                                         buf_bytes(&attempt->to)};
    }
    return attempt->has_missed;
}

/* Returns RocksDB's text of an error, or NULL. */
static char *fetch_rows(struct rocks *rocks, const struct engine_miss *miss, size_t ahead, int tier)
{
    rocksdb_readoptions_t *read = new_read_options(tier);
    if (miss->to.size > 0) {
        rocksdb_readoptions_set_iterate_upper_bound(read, text_of(miss->to), miss->to.size);
    }
    struct rocks_cursor cursor;
    rocks_cursor_open(&cursor, rocks->db, read);
    rocks_cursor_seek(&cursor, miss->key);
    for (size_t size = 0; size < ahead && cursor.is_valid; rocks_cursor_advance(&cursor)) {
        size += rocks_cursor_row_size(&cursor);
    }
    char *text = cursor.error;
    cursor.error = NULL;
    rocks_cursor_close(&cursor);
    rocksdb_readoptions_destroy(read);
    return text;
}

bool rocks_fetch(struct engine *engine,
                 const struct engine_miss *miss,
                 size_t ahead,
                 struct engine_value *out_value)
{
    struct rocks *rocks = rocks_of(engine);
    struct read_timer timer = {0};
    read_timer_begin(&timer);
    *out_value = (struct engine_value){.pin = NULL};
    char *text = miss->is_scan ? NULL : look_up(rocks, rocks->read, miss->key, out_value);
    if (text == NULL && ahead > 0) {
        const size_t most = rocks->cache_size / AHEAD_PART + 1;
        text = fetch_rows(rocks, miss, ahead < most ? ahead : most, ROCKS_READ_TIER_ALL);
    }
    read_timer_end(&timer, &rocks->speed);
    disk_speed_note_handoff(&rocks->speed);
    return rocks_error_code(text) == Q_OK;
}

bool rocks_has_cached(struct engine *engine, const struct engine_miss *miss)
{
    struct rocks *rocks = rocks_of(engine);
    struct engine_value value = {.pin = NULL};
    char *text = miss->is_scan ? fetch_rows(rocks, miss, 0, ROCKS_READ_TIER_CACHE)
                               : look_up(rocks, rocks->read_cached, miss->key, &value);
    rocks_value_release(&value);
    return rocks_error_code(text) == Q_OK;
}

struct rocks_reads rocks_reads_of_thread(void)
{
    rocksdb_perfcontext_t *counters = thread_counters();
    const struct rocks_reads reads = {
        .blocks = rocksdb_perfcontext_metric(counters, rocksdb_block_read_count),
        .bytes = rocksdb_perfcontext_metric(counters, rocksdb_block_read_byte)};
    rocksdb_perfcontext_destroy(counters);
    return reads;
}

struct rocks_handles rocks_handles_of(struct engine *engine)
{
    const struct rocks *rocks = rocks_of(engine);
    return (struct rocks_handles){rocks->db, rocks->options, rocks->loader, rocks->reclaimer,
                                  rocks->filter};
}

int rocks_error_code(char *text)
{
    char copy[ERROR_TEXT_SIZE];
    return take_error(text, copy);
}

struct rocks_usage rocks_usage(struct engine *engine)
{
    return reclaimer_usage(rocks_of(engine)->reclaimer);
}

bool rocks_is_behind(struct engine *engine, bool is_strict)
{
    const struct rocks *rocks = rocks_of(engine);
    return rocks_loader_backlog(rocks->loader, rocks->db) >=
           (is_strict ? BACKLOG_LATE : BACKLOG_BEHIND);
}

bool rocks_measure_rows(struct engine *engine, struct row_total *out_total)
{
    return rocks_sum_rows(rocks_of(engine)->db, MEASURED_FILES_MAX, out_total);
}

uint64_t rocks_size_of(struct engine *engine, struct bytes from, struct bytes to)
{
    return reclaimer_size_of(rocks_of(engine)->reclaimer, from, to);
}

uint64_t rocks_garbage_of(struct engine *engine, struct bytes from, struct bytes to)
{
    return reclaimer_garbage_of(rocks_of(engine)->reclaimer, from, to);
}

void rocks_reclaim(struct engine *engine, struct reclaim_order order)
{
    const struct rocks *rocks = rocks_of(engine);
    rocks_loader_relax(rocks->loader, rocks->db);
    reclaimer_run(rocks->reclaimer, order);
}

void rocks_note_foreground(struct engine *engine, struct rocks_foreground foreground)
{
    rocks_pace_follow(rocks_loader_pace(rocks_of(engine)->loader), foreground);
}

struct compaction_gate *rocks_compaction_gate(struct engine *engine)
{
    return rocks_loader_gate(rocks_of(engine)->loader);
}

const char *rocks_take_filter_error(struct engine *engine)
{
    return rocks_filter_take_error(rocks_of(engine)->filter);
}
