/* Keeps a compaction of RocksDB 9 from aborting on a range deletion that it has cut down to one
 * key.
 *
 * The rows and range deletions of an ingested file share a sequence number. If an output file ends
 * at such a row, RocksDB can ask whether lower levels overlap an empty range, which fails one of
 * its assertions (docs/decisions/0186-range-deletions-of-rocksdb-9.md). This module replaces that
 * function of the shared library. RocksDB 7.8 has no such function, so nothing is replaced there.
 */
#ifndef Q_STORE_ROCKS_ROCKS_RANGE_HOOK_H
#define Q_STORE_ROCKS_ROCKS_RANGE_HOOK_H

/* Until this is called, compactions keep every range deletion above the last level. */
void rocks_range_hook_install(void);

#endif
