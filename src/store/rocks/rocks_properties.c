#include "store/rocks/rocks_properties.h"

#include "base/err.h"
#include "base/os/thread.h"
#include "store/rocks/rocks_below_cache.h"
#include "store/rocks/rocks_cursor.h"
#include "store/rocks/rocks_status_hook.h"

#include <stdio.h>
#include <stdlib.h>

#define LEVEL_STATS      "rocksdb.levelstats"
#define TABLE_PROPERTIES "rocksdb.aggregated-table-properties"

/* The sample has one file, with a deletion of "a" and a value for "b". RocksDB appends 8 bytes to
 * each key. */
#define SAMPLE_VALUE    "value"
#define SAMPLE_RAW_SIZE (2 * (size_t)(1 + 8) + sizeof SAMPLE_VALUE)

static const char *const NAMES[ROCKS_PROPERTY_COUNT] = {
    [ROCKS_BACKGROUND_ERRORS] = "rocksdb.background-errors",
    [ROCKS_KEYS] = "rocksdb.estimate-num-keys",
    [ROCKS_LIVE_SIZE] = "rocksdb.live-sst-files-size",
    [ROCKS_OLDEST_SNAPSHOT] = "rocksdb.oldest-snapshot-sequence",
    [ROCKS_PENDING_SIZE] = "rocksdb.estimate-pending-compaction-bytes",
    [ROCKS_RUNNING_COMPACTIONS] = "rocksdb.num-running-compactions",
    [ROCKS_SNAPSHOTS] = "rocksdb.num-snapshots",
};

uint64_t rocks_number(rocksdb_t *db, enum rocks_property property)
{
    uint64_t number = 0;
    return rocksdb_property_int(db, NAMES[property], &number) == 0 ? number : 0;
}

/* The text after the first `label`; empty if there is none. */
static const char *text_after(const char *text, const char *label)
{
    const char *at = text != NULL ? strstr(text, label) : NULL;
    return at != NULL ? at + strlen(label) : "";
}

struct level0_size rocks_level0_measure(rocksdb_t *db)
{
    char *text = rocksdb_property_value(db, LEVEL_STATS);
    char *end = NULL;
    struct level0_size level;
    level.files =
        (uint64_t)strtod(text_after(text_after(text, "Level Files Size(MB)"), "\n  0 "), &end);
    level.mib = (uint64_t)strtod(end, NULL);
    rocksdb_free(text);
    return level;
}

uint64_t rocks_raw_size(rocksdb_t *db)
{
    char *text = rocksdb_property_value(db, TABLE_PROPERTIES);
    const uint64_t size = (uint64_t)strtod(text_after(text, "raw key size="), NULL) +
                          (uint64_t)strtod(text_after(text, "raw value size="), NULL);
    rocksdb_free(text);
    return size;
}

/* ---- the check of the library ---- */

static void write_sample(rocksdb_t *db, char **error)
{
    rocksdb_writeoptions_t *write = rocksdb_writeoptions_create();
    rocksdb_flushoptions_t *flush = rocksdb_flushoptions_create();
    rocksdb_delete(db, write, "a", 1, error);
    rocksdb_put(db, write, "b", 1, SAMPLE_VALUE, sizeof SAMPLE_VALUE, error);
    rocksdb_flush(db, flush, error);
    rocksdb_flushoptions_destroy(flush);
    rocksdb_writeoptions_destroy(write);
}

/* Returns the name of a statistic that does not count a scan of the sample, or NULL. */
static const char *find_wrong_statistic(rocksdb_t *db)
{
    rocksdb_set_perf_level(rocksdb_enable_count);
    rocksdb_perfcontext_t *counters = rocksdb_perfcontext_create();
    rocksdb_perfcontext_reset(counters);
    rocksdb_readoptions_t *read = rocksdb_readoptions_create();
    struct rocks_cursor cursor;
    rocks_cursor_open(&cursor, db, read);
    rocks_cursor_seek(&cursor, bytes_of(NULL, 0));
    const char *wrong = NULL;
    if (rocksdb_perfcontext_metric(counters, rocksdb_internal_delete_skipped_count) != 1) {
        wrong = "internal_delete_skipped_count";
    } else if (rocksdb_perfcontext_metric(counters, rocksdb_block_read_count) == 0) {
        wrong = "block_read_count";
    } else if (rocksdb_perfcontext_metric(counters, rocksdb_block_read_byte) < SAMPLE_RAW_SIZE) {
        wrong = "block_read_byte";
    }
    rocks_cursor_close(&cursor);
    rocksdb_readoptions_destroy(read);
    rocksdb_perfcontext_reset(counters);
    rocksdb_perfcontext_destroy(counters);
    return wrong;
}

/* Provokes an error by scanning the sample from the cache alone, before any block is cached. */
static bool does_hook_see_errors(rocksdb_t *db)
{
    rocksdb_readoptions_t *read = rocksdb_readoptions_create();
    rocksdb_readoptions_set_read_tier(read, ROCKS_READ_TIER_CACHE);
    struct rocks_cursor cursor;
    rocks_cursor_open(&cursor, db, read);
    rocks_cursor_seek(&cursor, bytes_of(NULL, 0));
    const bool is_seen = rocks_status_hook_message() != NULL;
    rocks_cursor_close(&cursor);
    rocksdb_readoptions_destroy(read);
    return is_seen;
}

static const char *find_mismatch(rocksdb_t *db)
{
    if (rocks_status_hook_is_needed() && !does_hook_see_errors(db)) {
        return "the read errors of iterators";
    }
    for (size_t i = 0; i < ROCKS_PROPERTY_COUNT; i++) {
        uint64_t number = 0;
        if (rocksdb_property_int(db, NAMES[i], &number) != 0 ||
            (i == ROCKS_LIVE_SIZE && number == 0)) {
            return NAMES[i];
        }
    }
    const struct level0_size level = rocks_level0_measure(db);
    if (level.files != 1 || level.mib != 0) {
        return LEVEL_STATS;
    }
    return rocks_raw_size(db) != SAMPLE_RAW_SIZE ? TABLE_PROPERTIES : find_wrong_statistic(db);
}

int rocks_check_library(char *error, size_t error_size)
{
    const sigset_t signals = thread_block_signals(); /* Opening starts RocksDB's threads. */
    rocksdb_env_t *memory = rocksdb_create_mem_env();
    rocksdb_options_t *options = rocksdb_options_create();
    rocksdb_options_set_env(options, memory);
    rocksdb_options_set_create_if_missing(options, 1);
    rocksdb_options_set_compression(options, rocksdb_no_compression);
    rocksdb_options_set_max_file_opening_threads(options, 1);
    char *text = NULL;
    rocksdb_t *db = rocksdb_open(options, "/sample", &text);
    const char *mismatch = NULL;
    if (db != NULL) {
        write_sample(db, &text);
        mismatch = find_mismatch(db);
        rocksdb_close(db);
    }
    thread_restore_signals(&signals);
    if (text != NULL) {
        (void)snprintf(error, error_size, "RocksDB cannot write a database in memory: %s", text);
    } else if (mismatch != NULL) {
        (void)snprintf(error, error_size,
                       "this RocksDB library does not report %s as expected; use the version of "
                       "Debian 12 or 13",
                       mismatch);
    }
    const int err = text != NULL || mismatch != NULL ? Q_EINVAL : Q_OK;
    rocksdb_free(text);
    rocksdb_options_destroy(options);
    rocksdb_env_destroy(memory);
    return err;
}
