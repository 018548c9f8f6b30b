#include "store/rocks/rocks_properties.h"

#include "base/err.h"
#include "base/min_max.h"
#include "base/os/thread.h"
#include "store/rocks/rocks_below_cache.h"
#include "store/rocks/rocks_cursor.h"
#include "store/rocks/rocks_key_type_hook.h"
#include "store/rocks/rocks_range_hook.h"
#include "store/rocks/rocks_status_hook.h"

#include <stdio.h>
#include <stdlib.h>

#define LEVEL_STATS      "rocksdb.levelstats"
#define TABLE_PROPERTIES "rocksdb.aggregated-table-properties"
#define LEVEL_PROPERTIES TABLE_PROPERTIES "-at-level"
#define LEVEL_FILES      "rocksdb.num-files-at-level"
#define LEVEL_COUNT      7
#define KEY_SUFFIX_SIZE  8 /* RocksDB appends it to each key. */

/* The sample has one file, with a deletion of "a" and a value for "b". */
#define SAMPLE_PATH     "/sample"
#define SAMPLE_VALUE    "value"
#define SAMPLE_RAW_SIZE (2 * (size_t)(1 + KEY_SUFFIX_SIZE) + sizeof SAMPLE_VALUE)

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

static uint64_t raw_size_in(const char *text)
{
    return (uint64_t)strtod(text_after(text, "raw key size="), NULL) +
           (uint64_t)strtod(text_after(text, "raw value size="), NULL);
}

uint64_t rocks_raw_size(rocksdb_t *db)
{
    char *text = rocksdb_property_value(db, TABLE_PROPERTIES);
    const uint64_t size = raw_size_in(text);
    rocksdb_free(text);
    return size;
}

/* From a text of aggregated properties. */
static struct row_total rows_in(const char *text)
{
    const uint64_t count = (uint64_t)strtod(text_after(text, "# entries="), NULL);
    return (struct row_total){count, minus_u64(raw_size_in(text), count * KEY_SUFFIX_SIZE)};
}

static uint64_t files_at_level(rocksdb_t *db, int level)
{
    char name[sizeof LEVEL_FILES + 12];
    (void)snprintf(name, sizeof name, LEVEL_FILES "%d", level);
    char *text = rocksdb_property_value(db, name);
    const uint64_t count = text != NULL ? (uint64_t)strtod(text, NULL) : 0;
    rocksdb_free(text);
    return count;
}

/* Estimates the rows of all files from those of `level`, assuming that all compress alike. With a
 * negative `level`, assumes no compression. */
static struct row_total extrapolate_rows(rocksdb_t *db, int level)
{
    const uint64_t all_size = rocks_number(db, ROCKS_LIVE_SIZE);
    char name[sizeof LEVEL_PROPERTIES + 12];
    (void)snprintf(name, sizeof name, LEVEL_PROPERTIES "%d", level);
    char *text = level >= 0 ? rocksdb_property_value(db, name) : NULL;
    const struct row_total sample = rows_in(text);
    const double sample_size = strtod(text_after(text, "data block size="), NULL);
    rocksdb_free(text);
    if (sample_size < 1) {
        return (struct row_total){rocks_number(db, ROCKS_KEYS), all_size};
    }
    const double factor = (double)all_size / sample_size;
    return (struct row_total){(uint64_t)((double)sample.count * factor),
                              (uint64_t)((double)sample.size * factor)};
}

bool rocks_sum_rows(rocksdb_t *db, uint64_t files_max, struct row_total *out_total)
{
    uint64_t file_count = 0;
    int sampled_level = -1;
    for (int level = 0; level < LEVEL_COUNT; level++) {
        const uint64_t count = files_at_level(db, level);
        file_count += count;
        sampled_level = count > 0 && count <= files_max ? level : sampled_level;
    }
    if (file_count > files_max) {
        *out_total = extrapolate_rows(db, sampled_level);
        return false;
    }
    char *text = rocksdb_property_value(db, TABLE_PROPERTIES);
    *out_total = rows_in(text);
    rocksdb_free(text);
    return true;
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
    struct row_total rows;
    (void)rocks_sum_rows(db, 1, &rows);
    return rocks_raw_size(db) != SAMPLE_RAW_SIZE || rows.count != 2 ? TABLE_PROPERTIES
                                                                    : find_wrong_statistic(db);
}

/* A compaction calls the hook for a range deletion if there are rows below its output. So the
 * sample moves to level 2, and then a second one is compacted into level 1 with such a deletion. */
static void provoke_range_hook(rocksdb_t *db, char **error)
{
    rocksdb_compactoptions_t *move = rocksdb_compactoptions_create();
    rocksdb_compactoptions_set_change_level(move, 1);
    rocksdb_compactoptions_set_target_level(move, 2);
    rocksdb_compact_range_opt(db, move, NULL, 0, NULL, 0);
    rocksdb_compactoptions_destroy(move);
    write_sample(db, error);
    rocksdb_writeoptions_t *write = rocksdb_writeoptions_create();
    rocksdb_writebatch_t *batch = rocksdb_writebatch_create();
    rocksdb_writebatch_delete_range(batch, "a", 1, "c", 1);
    rocksdb_write(db, write, batch, error);
    rocksdb_compact_range(db, NULL, 0, NULL, 0);
    rocksdb_writebatch_destroy(batch);
    rocksdb_writeoptions_destroy(write);
}

/* Listing the column families decodes the manifest. */
static void provoke_key_type_hook(const rocksdb_options_t *options, char **error)
{
    size_t count = 0;
    char **names = rocksdb_list_column_families(options, SAMPLE_PATH, &count, error);
    rocksdb_list_column_families_destroy(names, count);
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
    rocksdb_options_set_level_compaction_dynamic_level_bytes(options, 0);
    char *text = NULL;
    rocksdb_t *db = rocksdb_open(options, SAMPLE_PATH, &text);
    const char *mismatch = NULL;
    if (db != NULL) {
        write_sample(db, &text);
        mismatch = find_mismatch(db);
        if (rocks_range_hook_is_unproven()) {
            provoke_range_hook(db, &text);
        }
        rocksdb_close(db);
    }
    if (text == NULL && rocks_key_type_hook_is_unproven()) {
        provoke_key_type_hook(options, &text);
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

/* These references also make the linker include the hooks in every program with the engine. */
struct rocks_missing_hooks rocks_missing_hooks(void)
{
    struct rocks_missing_hooks missing = {0};
    if (rocks_range_hook_is_unproven()) {
        missing.effects[missing.count++] = "a compaction can abort the process";
    }
    if (rocks_key_type_hook_is_unproven()) {
        missing.effects[missing.count++] =
            "a data directory that RocksDB 9.1 or later has written may be refused as damaged";
    }
    return missing;
}
