/* Builds and changes RocksDB's options. Internal to store/rocks. */
#ifndef Q_STORE_ROCKS_ROCKS_OPTIONS_H
#define Q_STORE_ROCKS_ROCKS_OPTIONS_H

#include <rocksdb/c.h>
#include <stdbool.h>
#include <stdint.h>

/* The options with which a database is opened. The caller owns them. */
rocksdb_options_t *rocks_options_new(size_t cache_size);
/* Adapts the options to a database that serves no clients, and whose lookups mostly find their
 * key. */
void rocks_options_set_scratch(rocksdb_options_t *options);
/* A copy for writing a file whose filter is not partitioned, which saves each lookup a search of
 * the filter's index. The caller owns it. */
rocksdb_options_t *rocks_options_with_whole_filter(rocksdb_options_t *options);
/* The most rows that a file with an unpartitioned filter may have. A larger filter might not stay
 * in a block cache of `cache_size` bytes. */
size_t rocks_whole_filter_rows_max(size_t cache_size);
/* Makes compactions read many blocks at once. Returns the size of the buffer that each input file
 * then has, or 0 if there is none. A buffer grows to the size of the file's largest block. */
size_t rocks_options_set_readahead(rocksdb_options_t *options);

struct rocks_option {
    const char *name;
    uint64_t number; /* 0 or 1 for a boolean. */
};
#define ROCKS_OPTIONS_MAX 8
/* Changes options of an open database, all at once. RocksDB writes and syncs its manifest and a
 * file of options meanwhile. False if that failed: the options are in force, but the manifest may
 * be at risk (store/rocks/rocks_manifest.h). So a node's database is configured by its reclaimer.
 */
bool rocks_set_options(rocksdb_t *db, const struct rocks_option *options, size_t count);

static inline void rocks_set_option(rocksdb_t *db, const char *name, uint64_t number)
{
    (void)rocks_set_options(db, &(struct rocks_option){name, number}, 1); /* They are in force. */
}

#endif
