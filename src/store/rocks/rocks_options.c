#include "store/rocks/rocks_options.h"

#include "base/check.h"
#include "store/rocks/rocks_space.h"

#include <inttypes.h>
#include <stdio.h>

#define WRITE_BUFFER_SIZE  ((size_t)64 * 1024 * 1024)
#define WRITE_BUFFER_COUNT 3
#define OPEN_FILES_MAX     512
#define BACKGROUND_JOBS    2 /* One flush and one compaction; rocks_load.c counts on that. */
#define FILE_BUFFER_SIZE   ((uint64_t)256 * 1024)
#define BLOOM_BITS         10
#define INFO_LOG_SIZE      ((size_t)4 * 1024 * 1024)
#define INFO_LOG_COUNT     2
/* The manifest is written anew at this size. It takes about 200 bytes for each table file. */
#define MANIFEST_SIZE_MAX ((size_t)4 * 1024 * 1024)
/* Index entries between restart points are delta-encoded, so more of them fit into the cache. */
#define INDEX_RESTART_INTERVAL 8
/* The newest table format that RocksDB 7.8 reads. Data must open with every supported version of
 * the library, and version 9 would write format 6. */
#define TABLE_FORMAT_VERSION 5
/* An unpartitioned filter takes at most 1/WHOLE_FILTER_PART of the block cache, so that it fits
 * into one of the cache's up to 64 shards. */
#define WHOLE_FILTER_PART 256
#define READAHEAD_SIZE    ((size_t)128 * 1024)

/* For options that the C API sets only from text. */
static void set_from_text(rocksdb_options_t *options, const char *text)
{
    char *error = NULL;
    rocksdb_get_options_from_string(options, text, options, &error);
    Q_CHECK(error == NULL);
}

/* Hot rows are in the write-back cache, so data blocks that were read once must not evict indexes
 * and filters. Those have priority in the block cache. */
static void set_block_cache(rocksdb_options_t *options, size_t size)
{
    char text[128];
    (void)snprintf(
        text, sizeof text,
        "block_based_table_factory={block_cache={capacity=%zu;high_pri_pool_ratio=0.875}}", size);
    set_from_text(options, text);
}

/* The caller owns the result. Its filters are not partitioned. */
static rocksdb_block_based_table_options_t *new_table_format(void)
{
    rocksdb_block_based_table_options_t *table = rocksdb_block_based_options_create();
    rocksdb_block_based_options_set_format_version(table, TABLE_FORMAT_VERSION);
    rocksdb_block_based_options_set_filter_policy(
        table, rocksdb_filterpolicy_create_bloom_full(BLOOM_BITS));
    rocksdb_block_based_options_set_index_type(
        table, rocksdb_block_based_table_index_type_two_level_index_search);
    rocksdb_block_based_options_set_index_block_restart_interval(table, INDEX_RESTART_INTERVAL);
    return table;
}

rocksdb_options_t *rocks_options_new(size_t cache_size)
{
    rocksdb_options_t *options = rocksdb_options_create();
    rocksdb_options_set_create_if_missing(options, 1);
    /* This is the default, but essential: damage must be reported as an error. */
    rocksdb_options_set_paranoid_checks(options, 1);
    rocksdb_options_set_max_open_files(options, OPEN_FILES_MAX);
    rocksdb_options_set_max_background_jobs(options, BACKGROUND_JOBS);
    /* Otherwise the last reader of a compacted file deletes it, and that is often the event loop.
     */
    rocksdb_options_set_avoid_unnecessary_blocking_io(options, 1);
    /* A compaction hands each buffer to the disk, and waits until the previous one is written.
     * Without that wait, a sync of the write-ahead log could queue behind a whole table file.
     * `bytes_per_sync` is half a buffer, because RocksDB may write a buffer that is not full. */
    rocksdb_options_set_writable_file_max_buffer_size(options, FILE_BUFFER_SIZE);
    rocksdb_options_set_bytes_per_sync(options, FILE_BUFFER_SIZE / 2);
    set_from_text(options, "strict_bytes_per_sync=true");
    rocksdb_options_set_write_buffer_size(options, WRITE_BUFFER_SIZE);
    rocksdb_options_set_max_write_buffer_number(options, WRITE_BUFFER_COUNT);
    rocksdb_options_set_compression(options, rocksdb_lz4_compression);
    rocksdb_options_set_level_compaction_dynamic_level_bytes(options, 1);
    rocksdb_options_set_max_compaction_bytes(options, ROCKS_COMPACTION_SIZE_MAX);
    rocksdb_options_set_max_manifest_file_size(options, MANIFEST_SIZE_MAX);
    /* Otherwise a compaction reserves 70 MiB for each output file, however little it writes. */
    set_from_text(options, "allow_fallocate=false");
    /* Otherwise the filter that paces compactions makes RocksDB rewrite every file monthly. */
    set_from_text(options, "periodic_compaction_seconds=0");
    rocksdb_options_set_max_log_file_size(options, INFO_LOG_SIZE);
    rocksdb_options_set_keep_log_file_num(options, INFO_LOG_COUNT);
    rocksdb_options_set_info_log_level(options, 2); /* Warnings. */
    rocksdb_options_set_stats_dump_period_sec(options, 0);

    rocksdb_block_based_table_options_t *table = new_table_format();
    /* Index and filter blocks count against the cache, so memory stays bounded. They are
     * partitioned, because the filter of a large file is larger than a shard of the cache: it would
     * never be kept, and would be read whole for each key. */
    rocksdb_block_based_options_set_cache_index_and_filter_blocks(table, 1);
    rocksdb_block_based_options_set_partition_filters(table, 1);
    rocksdb_block_based_options_set_pin_l0_filter_and_index_blocks_in_cache(table, 1);
    rocksdb_options_set_block_based_table_factory(options, table);
    rocksdb_block_based_options_destroy(table);
    set_block_cache(options, cache_size);
    return options;
}

void rocks_options_set_scratch(rocksdb_options_t *options)
{
    /* The last level needs no Bloom filters, because the filter of all keys
     * (store/rocks/rocks_filter.h) does their job. */
    rocksdb_options_set_optimize_filters_for_hits(options, 1);
    /* Replaced files go at once, which bounds the space. */
    rocksdb_options_set_avoid_unnecessary_blocking_io(options, 0);
    rocksdb_options_set_bytes_per_sync(options, 0);
}

rocksdb_options_t *rocks_options_with_whole_filter(rocksdb_options_t *options)
{
    rocksdb_options_t *copy = rocksdb_options_create_copy(options);
    rocksdb_block_based_table_options_t *table = new_table_format();
    rocksdb_block_based_options_set_no_block_cache(table, 1);
    rocksdb_options_set_block_based_table_factory(copy, table);
    rocksdb_block_based_options_destroy(table);
    return copy;
}

size_t rocks_whole_filter_rows_max(size_t cache_size)
{
    return cache_size / WHOLE_FILTER_PART * 8 / BLOOM_BITS;
}

size_t rocks_options_set_readahead(rocksdb_options_t *options)
{
    /* RocksDB 9 has it on by default, and reads into the kernel's page cache. */
    if (rocksdb_options_get_compaction_readahead_size(options) > 0) {
        return 0;
    }
    rocksdb_options_compaction_readahead_size(options, READAHEAD_SIZE);
    return READAHEAD_SIZE;
}

bool rocks_set_options(rocksdb_t *db, const struct rocks_option *options, size_t count)
{
    Q_CHECK(count <= ROCKS_OPTIONS_MAX);
    char texts[ROCKS_OPTIONS_MAX][24];
    const char *names[ROCKS_OPTIONS_MAX] = {NULL};
    const char *values[ROCKS_OPTIONS_MAX] = {NULL};
    for (size_t i = 0; i < count; i++) {
        (void)snprintf(texts[i], sizeof texts[i], "%" PRIu64, options[i].number);
        names[i] = options[i].name;
        values[i] = texts[i];
    }
    char *error = NULL;
    rocksdb_set_options(db, (int)count, names, values, &error);
    const bool is_stored = error == NULL;
    rocksdb_free(error);
    return is_stored;
}
