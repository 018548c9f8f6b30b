#include "store/rocks/rocks_load.h"

#include "base/check.h"
#include "base/min_max.h"
#include "base/os/clock.h"
#include "base/os/heap.h"
#include "base/prefetch.h"
#include "store/rocks/compaction_gate.h"
#include "store/rocks/rocks_drop.h"
#include "store/rocks/rocks_ingester.h"
#include "store/rocks/rocks_layout.h"
#include "store/rocks/rocks_options.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <stdio.h>
#include <unistd.h>

#define FILE_NAME "/incoming"

/* A flush should end before clients have written three quarters of its size again, or
 * FLUSH_WITHIN_SIZE bytes if that is less. It runs at its slowest pace while it is on course for
 * that, and faster otherwise. The bound matters because the log entries that a flush covers stay in
 * memory until it ends. */
#define FLUSH_WITHIN_SIZE ((uint64_t)24 * 1024 * 1024)
#define READ_SIZE         (64 * 1024)

#define PREFETCH_COUNT 32
#define PREFETCH_SIZE  256

/* Compression costs time even if it saves nothing. After a file that did not shrink by
 * 1/SAVED_PART, the next PLAIN_FILES files are written uncompressed. Compactions always
 * compress. */
#define SAVED_PART  8
#define PLAIN_FILES 7
/* A smaller flush says too little about how well the rows compress, and is ignored. */
#define JUDGED_SIZE_MIN ((uint64_t)1024 * 1024)

/* The longest wait of a flush for a full level 0. RocksDB itself would stall only ordinary writes,
 * not ingested files. */
#define FULL_WAIT_MS 1000
#define FULL_POLL_US 1500
/* The longest wait of a flush while a compaction runs and level 0 is "crowded": the rows that its
 * compaction must hold in memory have reached their limit. If the event loop is blocked on the
 * flush, FULL_WAIT_MS applies instead, because a long block would cost the node its leaderships. */
#define CROWDED_WAIT_MS 10000
/* Stands for the memory of a compaction of files whose row sizes are not known. */
#define UNKNOWN_BYTES (UINT64_MAX / 2)
/* With readahead, a compaction holds the largest row of each input file twice. Readahead is
 * therefore off if the memory limit for those rows (`level0_rows_max`) is below this size. With
 * readahead, fewer than eight files with values of 16 MiB would reach such a limit. */
#define READAHEAD_ROWS_MIN ((uint64_t)256 * 1024 * 1024)

/* What the loader knows about level 0. */
struct level0_view {
    struct level0_history history;
    struct level0_plan plan;
    /* The size of level 0 at the start, or when a deferred merge (rocks_level0.h) was called off;
     * zero once those files are compacted. It may be far above the plan's trigger, so the backlog
     * is measured from this size instead. Otherwise flushes would wait for a compaction that has
     * only just become due. */
    struct level0_size inherited;
    uint64_t files;     /* Files in level 0, including the last one written. */
    uint64_t own_files; /* Files written since the start or the last ingestion. */
    bool is_ingesting;
    enum compaction_backlog backlog;
};

struct rocks_loader {
    rocksdb_options_t *large_options; /* Owned. For files with more than small_rows_max rows. */
    rocksdb_options_t *small_options; /* Owned. For the others. */
    size_t small_rows_max;
    int compression;     /* The database's compression type. */
    unsigned plain_left; /* Files that are still to be written uncompressed. */
    const struct flush_urgency *urgency;
    struct rocks_pace pace;
    struct paced_job compaction; /* One compaction runs at a time. */
    struct compaction_gate gate;
    pthread_mutex_t lock; /* Guards `level0`. Never held during a call of RocksDB. */
    struct level0_view level0;
    pthread_mutex_t dropping; /* No compaction begins while a flush holds this to drop files. */
    bool is_scratch;
    _Atomic(rocksdb_t *) db; /* Borrowed; NULL until it is open. */
    char path[];
};

/* The flush that is under way. */
struct flush {
    struct rocks_loader *loader;
    struct paced_job job;
    uint64_t written_max; /* Client bytes beyond which the flush is behind schedule. */
    uint64_t file_size;   /* Once the file is complete. */
};

static struct level0_view *lock_level0(struct rocks_loader *loader)
{
    Q_CHECK(pthread_mutex_lock(&loader->lock) == 0);
    return &loader->level0;
}

static void unlock_level0(struct rocks_loader *loader)
{
    Q_CHECK(pthread_mutex_unlock(&loader->lock) == 0);
}

static struct level0_view view_level0(struct rocks_loader *loader)
{
    const struct level0_view view = *lock_level0(loader);
    unlock_level0(loader);
    return view;
}

/* ---- compactions ---- */

static enum pace_need compaction_need(void *context)
{
    struct rocks_loader *loader = context;
    if (rocks_pace_is_urgent(&loader->pace) || compaction_gate_is_closed(&loader->gate)) {
        return PACE_NOW;
    }
    const enum compaction_backlog backlog = lock_level0(loader)->backlog;
    unlock_level0(loader);
    return backlog == BACKLOG_NONE ? PACE_ANY_TIME : PACE_SOON;
}

/* A compaction filter that keeps every row, and is used only to pace the compaction. The rate
 * limiter of the C API cannot change its rate. */
/* NOLINTBEGIN(readability-function-size,readability-non-const-parameter): RocksDB's signature. */
static unsigned char pace_compaction(void *context,
                                     int level,
                                     const char *key,
                                     size_t key_size,
                                     const char *value,
                                     size_t value_size,
                                     char **out_value,
                                     size_t *out_value_size,
                                     unsigned char *out_is_changed)
{
    (void)level, (void)key, (void)value, (void)out_value, (void)out_value_size;
    struct rocks_loader *loader = context;
    compaction_gate_step(&loader->gate, key_size + value_size);
    paced_job_step(&loader->compaction, key_size + value_size);
    *out_is_changed = 0;
    return 0;
}
/* NOLINTEND(readability-function-size,readability-non-const-parameter) */

static const char *filter_name(void *context)
{
    (void)context;
    return "pacer";
}

static void end_compaction(void *context)
{
    struct rocks_loader *loader = context;
    compaction_gate_end(&loader->gate);
}

static uint64_t estimate_compaction(struct rocks_loader *loader)
{
    const struct level0_view view = view_level0(loader);
    const bool is_known = !view.is_ingesting && view.own_files > 0 && view.own_files >= view.files;
    return is_known ? rocks_level0_compaction_bytes(&view.history, view.files) : UNKNOWN_BYTES;
}

static void await_space(struct rocks_loader *loader)
{
    char directory[PATH_MAX];
    const size_t size = strlen(loader->path) - strlen(FILE_NAME);
    (void)snprintf(directory, sizeof directory, "%.*s", (int)size, loader->path);
    rocksdb_t *db = atomic_load(&loader->db);
    if (db != NULL) {
        rocks_layout_await_space(db, directory);
    }
}

/* RocksDB makes a filter before a compaction opens its inputs, and destroys it at the end. */
static rocksdb_compactionfilter_t *begin_compaction(void *context,
                                                    rocksdb_compactionfiltercontext_t *about)
{
    (void)about;
    struct rocks_loader *loader = context;
    Q_CHECK(pthread_mutex_lock(&loader->dropping) == 0);
    Q_CHECK(pthread_mutex_unlock(&loader->dropping) == 0);
    await_space(loader);
    compaction_gate_begin(&loader->gate, estimate_compaction(loader));
    loader->compaction =
        (struct paced_job){.pace = &loader->pace, .need = compaction_need, .context = loader};
    return rocksdb_compactionfilter_create(loader, end_compaction, pace_compaction, filter_name);
}

static void factory_gone(void *context)
{
    (void)context;
}

static void inherit_level0(struct rocks_loader *loader, rocksdb_t *db, struct level0_size most)
{
    const struct level0_size level = rocks_level0_measure(db);
    lock_level0(loader)->inherited =
        (struct level0_size){min_u64(level.files, most.files), min_u64(level.mib, most.mib)};
    unlock_level0(loader);
}

static enum compaction_backlog measure_backlog(struct rocks_loader *loader,
                                               rocksdb_t *db,
                                               struct level0_size level)
{
    struct level0_view *view = lock_level0(loader);
    if (level.files < view->inherited.files) {
        view->inherited = (struct level0_size){0};
    }
    const struct level0_plan plan = view->plan;
    const struct level0_size inherited = view->inherited;
    unlock_level0(loader);
    if (plan.policy == LEVEL0_DEFERRED) {
        level.mib = minus_u64(rocks_number(db, ROCKS_LIVE_SIZE), plan.last_level_size) >> 20;
        return rocks_level0_backlog(level, plan.trigger, 0);
    }
    const uint64_t pending = rocks_number(db, ROCKS_PENDING_SIZE);
    const enum compaction_backlog backlog = rocks_level0_backlog(level, plan.trigger, pending);
    if (backlog <= BACKLOG_LATE || inherited.files <= plan.trigger.files) {
        return backlog;
    }
    const struct level0_size trigger = {inherited.files, max_u64(inherited.mib, plan.trigger.mib)};
    const enum compaction_backlog further = rocks_level0_backlog(level, trigger, pending);
    return further > BACKLOG_LATE ? further : BACKLOG_LATE;
}

enum compaction_backlog rocks_loader_backlog(struct rocks_loader *loader, rocksdb_t *db)
{
    return measure_backlog(loader, db, rocks_level0_measure(db));
}

/* Measures the backlog, and paces compactions as if it were at most `most`. */
static enum compaction_backlog update_backlog(struct rocks_loader *loader,
                                              rocksdb_t *db,
                                              enum compaction_backlog most,
                                              bool *out_is_crowded)
{
    const struct level0_size level = rocks_level0_measure(db);
    enum compaction_backlog backlog = measure_backlog(loader, db, level);
    struct level0_view *view = lock_level0(loader);
    *out_is_crowded = rocks_level0_is_crowded(&view->history, level.files);
    backlog = *out_is_crowded ? BACKLOG_FULL : backlog;
    view->backlog = backlog < most ? backlog : most;
    rocks_pace_set_reason(&loader->pace, PACE_FOR_WRITES, view->backlog >= BACKLOG_BEHIND);
    unlock_level0(loader);
    return backlog;
}

uint64_t rocks_loader_check_backlog(struct rocks_loader *loader, rocksdb_t *db)
{
    bool is_crowded = false;
    const enum compaction_backlog backlog = update_backlog(loader, db, BACKLOG_FULL, &is_crowded);
    if (backlog != BACKLOG_FULL || compaction_gate_exempts_flush(&loader->gate)) {
        return 0;
    }
    const bool may_wait_long = is_crowded && !atomic_load(&loader->urgency->is_awaited);
    return may_wait_long && rocks_is_compacting(db) ? CROWDED_WAIT_MS : FULL_WAIT_MS;
}

void rocks_loader_relax(struct rocks_loader *loader, rocksdb_t *db)
{
    const enum compaction_backlog backlog = view_level0(loader).backlog;
    if (backlog != BACKLOG_NONE) {
        bool is_crowded = false;
        (void)update_backlog(loader, db, backlog, &is_crowded);
    }
}

void rocks_loader_throttle(struct rocks_loader *loader, rocksdb_t *db)
{
    const uint64_t began_ms = clock_monotonic_ms();
    while (rocks_loader_check_backlog(loader, db) > clock_monotonic_ms() - began_ms) {
        (void)usleep(FULL_POLL_US);
    }
}

void rocks_loader_set_ingesting(struct rocks_loader *loader, bool is_ingesting)
{
    struct level0_view *view = lock_level0(loader);
    view->own_files = 0;
    view->is_ingesting = is_ingesting;
    unlock_level0(loader);
}

struct level0_history rocks_loader_history(struct rocks_loader *loader)
{
    return view_level0(loader).history;
}

struct level0_plan rocks_loader_plan(struct rocks_loader *loader)
{
    return view_level0(loader).plan;
}

void rocks_loader_set_plan(struct rocks_loader *loader, rocksdb_t *db, struct level0_plan plan)
{
    const struct level0_plan old = rocks_loader_plan(loader);
    const bool ends_deferral = old.policy == LEVEL0_DEFERRED && plan.policy != LEVEL0_DEFERRED;
    if (ends_deferral) {
        inherit_level0(loader, db, old.trigger);
    }
    lock_level0(loader)->plan = plan;
    unlock_level0(loader);
    if (ends_deferral) {
        (void)rocks_loader_check_backlog(loader, db); /* The next flush may be far off. */
    }
}

/* ---- batches ---- */

/* Rows lie in memory in the order of their arrival, so each one misses the CPU cache and the TLB.
 * Page walks overlap only if their prefetches are close together. */
static void prefetch_rows(const struct engine_operation *operations, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        prefetch_memory(operations[i].key.data, 1);
    }
    for (size_t i = 0; i < count; i++) {
        const struct bytes value = operations[i].value;
        prefetch_memory(value.data, value.size < PREFETCH_SIZE ? value.size : PREFETCH_SIZE);
    }
}

static uint64_t size_of(const struct engine_operation *operations, size_t count)
{
    uint64_t size = 0;
    for (size_t i = 0; i < count; i++) {
        size += operations[i].key.size + operations[i].value.size;
    }
    return size;
}

static uint64_t largest_row(const struct engine_operation *operations, size_t count)
{
    uint64_t largest = 0;
    for (size_t i = 0; i < count; i++) {
        largest = max_u64(largest, operations[i].key.size + operations[i].value.size);
    }
    return largest;
}

/* Updates the history of level 0 after a compaction, which shows as fewer files than the last flush
 * left. */
static void note_compaction(struct rocks_loader *loader, rocksdb_t *db)
{
    uint64_t sizes[LEVEL0_REMEMBERED_FILES];
    const size_t count = rocks_layout_level0_sizes(db, LEVEL0_REMEMBERED_FILES, sizes);
    struct level0_view *view = lock_level0(loader);
    const size_t flushes = rocks_level0_note_compaction(&view->history, view->files, sizes, count);
    if (flushes < count && view->own_files < view->files) {
        view->own_files = min_u64(view->own_files, flushes); /* The rest may have unknown rows. */
    }
    unlock_level0(loader);
}

/* Call it before the file is ingested, which may start a compaction. Level 0 is measured again,
 * because a compaction may have ended while the file was written. */
static void note_file(struct rocks_loader *loader, rocksdb_t *db, struct level0_file file)
{
    const uint64_t files = rocks_level0_measure(db).files;
    if (files > 0 && files < view_level0(loader).files) {
        note_compaction(loader, db);
    }
    struct level0_view *view = lock_level0(loader);
    rocks_level0_note_file(&view->history, file);
    view->files = files + 1;
    view->own_files++;
    unlock_level0(loader);
}

static enum pace_need flush_need(void *context)
{
    const struct flush *flush = context;
    if (atomic_load(&flush->loader->urgency->is_urgent)) {
        return PACE_NOW;
    }
    return atomic_load(&flush->loader->pace.written) <= flush->written_max ? PACE_ANY_TIME
                                                                           : PACE_SOON;
}

/* Decides on the compression of the next file, after one with `size` bytes of keys and values. */
static void choose_compression(struct rocks_loader *loader, uint64_t file_size, uint64_t size)
{
    if (loader->plain_left > 0) {
        loader->plain_left--;
    } else if (size >= JUDGED_SIZE_MIN && file_size > size - size / SAVED_PART) {
        loader->plain_left = PLAIN_FILES;
    }
}

/* Writes the batch as one table file. A range deletion does not delete keys of the same file, as if
 * it came first. */
static char *write_file(struct flush *flush,
                        const struct engine_operation *operations,
                        size_t count)
{
    struct rocks_loader *loader = flush->loader;
    rocksdb_envoptions_t *env = rocksdb_envoptions_create();
    rocksdb_options_t *options =
        count <= loader->small_rows_max ? loader->small_options : loader->large_options;
    rocksdb_options_set_compression(options, loader->plain_left > 0 ? rocksdb_no_compression
                                                                    : loader->compression);
    rocksdb_sstfilewriter_t *file = rocksdb_sstfilewriter_create(env, options);
    char *error = NULL;
    const uint64_t written = atomic_load(&loader->pace.written);
    const uint64_t size = size_of(operations, count);
    const uint64_t within = size / 4 * 3 < FLUSH_WITHIN_SIZE ? size / 4 * 3 : FLUSH_WITHIN_SIZE;
    rocksdb_sstfilewriter_open(file, loader->path, &error);
    struct writeback writeback = writeback_open(loader->path);
    for (size_t i = 0; i < count && error == NULL; i++) {
        const struct engine_operation *o = &operations[i];
        if (i % PREFETCH_COUNT == 0) {
            prefetch_rows(o, count - i < PREFETCH_COUNT ? count - i : PREFETCH_COUNT);
        }
        const char *key = (const char *)o->key.data;
        const char *value = (const char *)o->value.data;
        switch (o->kind) {
        case ENGINE_PUT:
            rocksdb_sstfilewriter_put(file, key, o->key.size, value, o->value.size, &error);
            break;
        case ENGINE_DELETE: rocksdb_sstfilewriter_delete(file, key, o->key.size, &error); break;
        case ENGINE_DELETE_RANGE:
            rocksdb_sstfilewriter_delete_range(file, key, o->key.size, value, o->value.size,
                                               &error);
            break;
        }
        flush->written_max = written + within * i / count;
        writeback_step(&writeback, o->key.size + o->value.size);
        paced_job_step(&flush->job, o->key.size + o->value.size);
    }
    writeback_close(&writeback);
    if (error == NULL) {
        rocksdb_sstfilewriter_finish(file, &error);
        rocksdb_sstfilewriter_file_size(file, &flush->file_size);
        choose_compression(loader, flush->file_size, size);
    }
    rocksdb_sstfilewriter_destroy(file);
    rocksdb_envoptions_destroy(env);
    return error;
}

/* Reads the new file into the page cache. RocksDB drops it from there, and scans on the event loop
 * would wait for the disk. */
static void read_into_cache(struct flush *flush)
{
    const int fd = open(flush->loader->path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return; /* This is only an optimization. */
    }
    flush->written_max = 0; /* Counts as behind schedule, so it rests less. */
    uint8_t piece[READ_SIZE];
    while (read(fd, piece, sizeof piece) > 0) {
        paced_job_step(&flush->job, sizeof piece);
    }
    (void)close(fd);
}

static bool sync_directory(const char *directory)
{
    const int fd = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) {
        return false;
    }
    const bool is_synced = fsync(fd) == 0;
    (void)close(fd);
    return is_synced;
}

/* Whether the batch is known to overlap the database. Looks up only the batch's first key, so false
 * proves nothing. As a rule that key is a shard's applied index, which every flush writes. */
static bool batch_overlaps_database(rocksdb_t *db,
                                    const struct engine_operation *operations,
                                    size_t count)
{
    size_t first = 0;
    while (first + 1 < count && operations[first].kind == ENGINE_DELETE_RANGE) {
        first++;
    }
    const struct bytes key = operations[first].key;
    rocksdb_readoptions_t *read = rocksdb_readoptions_create();
    char *error = NULL;
    rocksdb_pinnableslice_t *value =
        rocksdb_get_pinned(db, read, (const char *)key.data, key.size, &error);
    const bool exists = value != NULL;
    rocksdb_pinnableslice_destroy(value);
    rocksdb_free(error); /* False is always safe. */
    rocksdb_readoptions_destroy(read);
    return exists;
}

static char *ingest_file(const char *path, rocksdb_t *db, bool does_overlap)
{
    rocksdb_ingestexternalfileoptions_t *options = rocksdb_ingestexternalfileoptions_create();
    rocksdb_ingestexternalfileoptions_set_move_files(options, 1);
    /* A file in level 0 needs a sequence number, and RocksDB assigns one only if the file overlaps
     * the database or a snapshot is open. So a snapshot is opened, but only if no overlap is known.
     * It has a cost: a compaction that the file triggers keeps old versions for the snapshot, and a
     * second compaction must remove them. */
    const rocksdb_snapshot_t *snapshot = does_overlap ? NULL : rocksdb_create_snapshot(db);
    char *error = NULL;
    rocksdb_ingest_external_file(db, &path, 1, options, &error);
    if (snapshot != NULL) {
        rocksdb_release_snapshot(db, snapshot);
    }
    rocksdb_ingestexternalfileoptions_destroy(options);
    return error;
}

/* Ingests the batch's file, and drops the files that its range deletions cover. */
static char *ingest_batch(struct rocks_loader *loader,
                          rocksdb_t *db,
                          const struct engine_operation *operations,
                          size_t count)
{
    const bool does_overlap = batch_overlaps_database(db, operations, count);
    size_t range_count = 0;
    while (range_count < count && operations[range_count].kind == ENGINE_DELETE_RANGE) {
        range_count++;
    }
    /* Dropping files is safe only while no compaction can begin. begin_compaction ensures that, but
     * is not installed for a scratch database. */
    if (range_count == 0 || loader->is_scratch) {
        return ingest_file(loader->path, db, does_overlap);
    }
    Q_CHECK(pthread_mutex_lock(&loader->dropping) == 0);
    char *error = ingest_file(loader->path, db, does_overlap);
    if (error == NULL) {
        error = rocks_drop_deleted_files(db, operations, range_count);
    }
    Q_CHECK(pthread_mutex_unlock(&loader->dropping) == 0);
    return error;
}

struct rocks_loader *rocks_loader_new(const char *directory,
                                      rocksdb_options_t *options,
                                      const struct rocks_settings *settings)
{
    const size_t path_size = strlen(directory) + sizeof FILE_NAME;
    struct rocks_loader *loader = heap_alloc(sizeof *loader + path_size);
    (void)snprintf(loader->path, path_size, "%s" FILE_NAME, directory);
    loader->large_options = rocksdb_options_create_copy(options);
    loader->small_options = rocks_options_with_whole_filter(options);
    loader->small_rows_max = rocks_whole_filter_rows_max(settings->cache_size);
    loader->compression = rocksdb_options_get_compression(options);
    loader->urgency = settings->urgency;
    loader->is_scratch = settings->is_scratch;
    Q_CHECK(pthread_mutex_init(&loader->dropping, NULL) == 0);
    loader->pace.process_reasons = settings->process_reasons;
    Q_CHECK(pthread_mutex_init(&loader->lock, NULL) == 0);
    loader->level0.history.row_bytes_max = settings->level0_rows_max;
    loader->level0.plan = rocks_level0_default_plan(LEVEL0_PROMPT);
    compaction_gate_init(&loader->gate, settings->level0_rows_max);
    if (settings->is_scratch) {
        rocks_options_set_scratch(options);
        return loader;
    }
    if (settings->level0_rows_max == 0 || settings->level0_rows_max >= READAHEAD_ROWS_MIN) {
        loader->level0.history.readahead = rocks_options_set_readahead(options);
    }
    rocksdb_compactionfilterfactory_t *factory =
        rocksdb_compactionfilterfactory_create(loader, factory_gone, begin_compaction, filter_name);
    rocksdb_options_set_compaction_filter_factory(options, factory); /* The options own it. */
    /* This store is only for TSan, which cannot see RocksDB's locks. A compaction's thread loads
     * `db` before it uses the loader, so the store shows that the initialization above came
     * first. */
    atomic_store(&loader->db, NULL);
    return loader;
}

void rocks_loader_note_open(struct rocks_loader *loader, rocksdb_t *db)
{
    inherit_level0(loader, db, rocks_level0_default_plan(LEVEL0_DEFERRED).trigger);
    atomic_store(&loader->db, db);
}

void rocks_loader_free(struct rocks_loader *loader)
{
    if (loader != NULL) {
        rocksdb_options_destroy(loader->large_options);
        rocksdb_options_destroy(loader->small_options);
        rocks_pace_deinit(&loader->pace);
        Q_CHECK(pthread_mutex_destroy(&loader->lock) == 0);
        Q_CHECK(pthread_mutex_destroy(&loader->dropping) == 0);
        compaction_gate_deinit(&loader->gate);
        heap_free(loader);
    }
}

struct rocks_pace *rocks_loader_pace(struct rocks_loader *loader)
{
    return &loader->pace;
}

struct compaction_gate *rocks_loader_gate(struct rocks_loader *loader)
{
    return &loader->gate;
}

char *rocks_load(struct rocks_loader *loader,
                 rocksdb_t *db,
                 const struct engine_operation *operations,
                 size_t count)
{
    /* RocksDB moves a file by link and unlink. After a crash between the two, this name still
     * refers to a file of the database, which must not be overwritten. */
    if (unlink(loader->path) != 0 && errno != ENOENT) {
        static const char TEXT[] = "IO error: cannot remove db" FILE_NAME;
        return memcpy(heap_alloc_raw(sizeof TEXT), TEXT, sizeof TEXT);
    }
    struct flush flush = {.loader = loader,
                          .job = {.pace = &loader->pace, .need = flush_need, .context = &flush}};
    char *error = write_file(&flush, operations, count);
    if (error != NULL) {
        (void)unlink(loader->path); /* The disk may be full. */
        return error;
    }
    read_into_cache(&flush);
    note_file(loader, db, (struct level0_file){flush.file_size, largest_row(operations, count)});
    /* A failure leaves the file in place, for rocks_open_after_failed_load. */
    return ingest_batch(loader, db, operations, count);
}

rocksdb_t *rocks_open_after_failed_load(const char *directory,
                                        const rocksdb_options_t *options,
                                        char **error)
{
    /* The error names the missing file. RocksDB 7 reports it with the suffix .ldb, which it tries
     * last, and RocksDB 9 with .sst. */
    const char *end = strstr(*error, ".ldb: No such file");
    end = end != NULL ? end : strstr(*error, ".sst: No such file");
    if (end == NULL) {
        return NULL;
    }
    const char *number = end;
    while (number > *error && isdigit((unsigned char)number[-1])) {
        number--;
    }
    char kept[PATH_MAX];
    char missing[PATH_MAX];
    (void)snprintf(kept, sizeof kept, "%s" FILE_NAME, directory);
    (void)snprintf(missing, sizeof missing, "%s/%.*s.sst", directory, (int)(end - number), number);
    rocksdb_t *db = NULL;
    if (link(kept, missing) == 0) {
        db = rocks_open_relinked(directory, options);
        if (db == NULL) {
            (void)unlink(missing);
        }
    }
    number += strspn(number, "0");
    int64_t value = 0;
    if (db == NULL && bytes_to_int64(bytes_of(number, (size_t)(end - number)), &value)) {
        db = rocks_open_with_parts(directory, options, (uint64_t)value);
    }
    if (db != NULL) {
        rocksdb_free(*error);
        *error = NULL;
    }
    return db;
}

rocksdb_t *rocks_open_relinked(const char *directory, const rocksdb_options_t *options)
{
    char *error = NULL;
    rocksdb_t *db = sync_directory(directory) ? rocksdb_open(options, directory, &error) : NULL;
    rocksdb_free(error);
    return db;
}
