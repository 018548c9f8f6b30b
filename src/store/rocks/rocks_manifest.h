/* Protects the manifest that CURRENT names from RocksDB's search for obsolete files. Internal to
 * store/rocks.
 *
 * If RocksDB before 9.5 fails to complete a new manifest, or to name it in CURRENT, it still takes
 * the old one for obsolete. Its next search of the directory deletes the old one, and the
 * database can no longer be opened. The next successful write of a manifest ends that state.
 *
 * After a failed flush, compaction or ingestion, RocksDB disables deletions itself. Setting options
 * and dropping files also write to the manifest, and their callers must do so for it.
 */
#ifndef Q_STORE_ROCKS_ROCKS_MANIFEST_H
#define Q_STORE_ROCKS_ROCKS_MANIFEST_H

#include <rocksdb/c.h>
#include <stdbool.h>

/* The calls nest. The last enabling searches for obsolete files, and deletes them. Cannot fail. */
void rocks_disable_deletions(rocksdb_t *db);
void rocks_enable_deletions(rocksdb_t *db);

/* Whether CURRENT names the newest manifest of the directory. False if that cannot be read. */
bool rocks_manifest_is_current(const char *directory);

#endif
