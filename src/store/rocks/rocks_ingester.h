/* What RocksDB's ingester (store/ingester.h) shares with the engine. The ingester writes a received
 * snapshot as table files ("parts"), and adds them to the database. Internal to store/rocks. */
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

/* Repairs and opens a database after an ingestion of parts has failed, so that its manifest names a
 * table file, number `missing`, that does not exist. Links the parts into the database again.
 * Returns NULL, with nothing changed, if that does not repair it. */
rocksdb_t *rocks_open_with_parts(const char *directory,
                                 const rocksdb_options_t *options,
                                 uint64_t missing);

#endif
