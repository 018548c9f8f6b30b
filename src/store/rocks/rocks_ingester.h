/* What RocksDB's ingester (store/ingester.h) shares with the engine. Internal to store/rocks*. */
#ifndef Q_STORE_ROCKS_ROCKS_INGESTER_H
#define Q_STORE_ROCKS_ROCKS_INGESTER_H

#include "store/rocks/rocks_filter.h"
#include "store/rocks/rocks_load.h"
#include "store/rocks/rocks_reclaim.h"

/* Borrowed from the engine. */
struct rocks_handles {
    rocksdb_t *db;
    rocksdb_options_t *options;
    struct rocks_loader *loader;
    struct reclaimer *reclaimer;
    struct rocks_filter *filter;
};
struct rocks_handles rocks_handles_of(struct engine *engine);
/* Translates and frees RocksDB's error text; NULL is Q_OK. For any thread. */
int rocks_error_code(char *text);

/* Opens a database whose manifest names the file `missing` of a failed ingestion of parts, by
 * linking the parts into it again. NULL if that was not the cause; nothing has changed then. */
rocksdb_t *rocks_open_with_parts(const char *directory,
                                 const rocksdb_options_t *options,
                                 uint64_t missing);

#endif
