#include "store/rocks/rocks_scratch.h"

#include "base/err.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "store/rocks/rocks_ingester.h"
#include "store/rocks/rocks_options.h"
#include "store/rocks/rocks_properties.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

#define MIB (UINT64_C(1) << 20)

/* Each level is this many times the size of the one above, so all upper levels together are a
 * quarter of the last one. */
#define LEVEL_FACTOR 5
/* Level 0 and the base level are merged as a whole, which needs disk space for a second copy of
 * both. So each collects only 1/PART of the data, but between FLUSHES_MIN and FLUSHES_MAX times the
 * size of a flush. */
#define LEVEL0_PART            8
#define LEVEL0_FLUSHES_MIN     2
#define LEVEL0_FLUSHES_MAX     4
#define BASE_LEVEL_PART        4
#define BASE_LEVEL_FLUSHES_MIN 3
#define BASE_LEVEL_FLUSHES_MAX 6
/* Target number of table files: few enough to all stay open. */
#define FILE_COUNT    256
#define FILE_SIZE_MIN (4 * MIB)
#define FILE_SIZE_MAX (64 * MIB)
/* Input files per compaction. Kept low, because if a lookup is running when a compaction ends, the
 * input stays on disk until the next one ends. */
#define COMPACTION_FILES 6

#define POLL_US 5000
/* Waiting ends after this many polls in a row that find work pending but no compaction running.
 * That state is brief between two compactions, but lasts for ever after an error. */
#define IDLE_POLLS_MAX 200
/* The kernel reads no more than its readahead window for one piece of advice. */
#define ADVICE_SIZE ((off_t)128 * 1024)

struct rocks_preload {
    struct rocks_handles rocks;
    uint64_t file_size_max;
    rocksdb_envoptions_t *env;     /* Owned. */
    rocksdb_sstfilewriter_t *file; /* Owned; NULL between two files. */
    struct buf last_key;
    char error[256];
    char path[PATH_MAX];
};

static uint64_t clamp_u64(uint64_t value, uint64_t least, uint64_t most)
{
    return min_u64(max_u64(value, least), most);
}

static uint64_t file_size_for(struct scratch_sizes sizes)
{
    return clamp_u64(sizes.expected / FILE_COUNT, FILE_SIZE_MIN, FILE_SIZE_MAX);
}

static int take_error(struct rocks_preload *preload, char *text)
{
    if (text != NULL) {
        (void)snprintf(preload->error, sizeof preload->error, "%s", text);
    }
    return rocks_error_code(text);
}

/* Asks the kernel to cache the file, which RocksDB has dropped from the page cache while writing
 * it. */
static void read_ahead(const char *path)
{
    const int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return; /* Lookups then read it block by block. */
    }
    const off_t size = lseek(fd, 0, SEEK_END);
    for (off_t at = 0; at < size; at += ADVICE_SIZE) {
        (void)posix_fadvise(fd, at, ADVICE_SIZE, POSIX_FADV_WILLNEED);
    }
    (void)close(fd);
}

static void close_file(struct rocks_preload *preload)
{
    if (preload->file != NULL) {
        rocksdb_sstfilewriter_destroy(preload->file);
        preload->file = NULL;
    }
}

/* Preloaded rows have the sequence number 0. Before RocksDB 9.10, a compaction beside a snapshot at
 * 0 drops such rows (facebook/rocksdb#13155). Deleting the empty key, which is no row's, uses up a
 * number, so that no snapshot is at 0. */
static void raise_sequence_number(rocksdb_t *db, char **error)
{
    if (rocksdb_get_latest_sequence_number(db) == 0) {
        rocksdb_writeoptions_t *write = rocksdb_writeoptions_create();
        rocksdb_delete(db, write, "", 0, error);
        rocksdb_writeoptions_destroy(write);
    }
}

void rocks_scratch_configure(struct engine *engine, struct scratch_sizes sizes)
{
    const uint64_t flushes = sizes.initial / sizes.flush;
    const uint64_t base_flushes =
        clamp_u64(flushes / BASE_LEVEL_PART, BASE_LEVEL_FLUSHES_MIN, BASE_LEVEL_FLUSHES_MAX);
    const struct rocks_option options[] = {
        {"level0_file_num_compaction_trigger",
         clamp_u64(flushes / LEVEL0_PART, LEVEL0_FLUSHES_MIN, LEVEL0_FLUSHES_MAX)},
        {"max_bytes_for_level_base", sizes.flush * base_flushes},
        {"max_bytes_for_level_multiplier", LEVEL_FACTOR},
        {"target_file_size_base", file_size_for(sizes)},
        {"max_compaction_bytes", COMPACTION_FILES * file_size_for(sizes)},
    };
    /* A scratch database is never opened again, so it needs no manifest. */
    (void)rocks_set_options(rocks_handles_of(engine).db, options, sizeof options / sizeof *options);
}

void rocks_scratch_await_compactions(struct engine *engine)
{
    rocksdb_t *db = rocks_handles_of(engine).db;
    for (unsigned idle_polls = 0; idle_polls < IDLE_POLLS_MAX;) {
        const bool is_compacting = rocks_is_compacting(db);
        if (!is_compacting && rocks_number(db, ROCKS_PENDING_SIZE) == 0) {
            return;
        }
        idle_polls = is_compacting ? 0 : idle_polls + 1;
        (void)usleep(POLL_US);
    }
}

struct rocks_preload *rocks_preload_new(struct engine *engine,
                                        const char *directory,
                                        struct scratch_sizes sizes)
{
    struct rocks_preload *preload = heap_alloc(sizeof *preload);
    preload->rocks = rocks_handles_of(engine);
    preload->file_size_max = file_size_for(sizes);
    preload->env = rocksdb_envoptions_create();
    (void)snprintf(preload->path, sizeof preload->path, "%s/preload", directory);
    return preload;
}

int rocks_preload_put(struct rocks_preload *preload, struct bytes key, struct bytes value)
{
    if (bytes_compare(key, buf_bytes(&preload->last_key)) <= 0) {
        return Q_EPROTO;
    }
    buf_clear(&preload->last_key);
    buf_append(&preload->last_key, key);
    char *error = NULL;
    if (preload->file == NULL) {
        preload->file = rocksdb_sstfilewriter_create(preload->env, preload->rocks.options);
        rocksdb_sstfilewriter_open(preload->file, preload->path, &error);
    }
    if (error == NULL) {
        rocksdb_sstfilewriter_put(preload->file, (const char *)key.data, key.size,
                                  (const char *)value.data, value.size, &error);
    }
    if (error != NULL) {
        return take_error(preload, error);
    }
    /* Nothing is looked up yet, so no rebuild of the filter can miss the key. */
    rocks_filter_add(preload->rocks.filter, &(struct engine_operation){ENGINE_PUT, key, value}, 1);
    uint64_t size = 0;
    rocksdb_sstfilewriter_file_size(preload->file, &size);
    return size >= preload->file_size_max ? rocks_preload_finish(preload) : Q_OK;
}

/* The file overlaps nothing and there is no snapshot, so it gets no sequence number. With one,
 * RocksDB would rewrite it once to remove that. */
int rocks_preload_finish(struct rocks_preload *preload)
{
    if (preload->file == NULL) {
        return Q_OK;
    }
    char *error = NULL;
    rocksdb_sstfilewriter_finish(preload->file, &error);
    close_file(preload);
    if (error == NULL) {
        raise_sequence_number(preload->rocks.db, &error);
    }
    if (error == NULL) {
        const char *path = preload->path;
        read_ahead(path);
        rocksdb_ingestexternalfileoptions_t *options = rocksdb_ingestexternalfileoptions_create();
        rocksdb_ingestexternalfileoptions_set_move_files(options, 1);
        rocksdb_ingest_external_file(preload->rocks.db, &path, 1, options, &error);
        rocksdb_ingestexternalfileoptions_destroy(options);
    }
    return take_error(preload, error);
}

const char *rocks_preload_error(const struct rocks_preload *preload)
{
    return preload->error;
}

void rocks_preload_free(struct rocks_preload *preload)
{
    if (preload != NULL) {
        close_file(preload);
        rocksdb_envoptions_destroy(preload->env);
        buf_deinit(&preload->last_key);
        heap_free(preload);
    }
}
