/* Keeps a compaction of RocksDB 9 from aborting on a range deletion that it has cut down to one
 * key.
 *
 * The rows and range deletions of an ingested file share a sequence number. If an output file ends
 * at such a row, RocksDB can ask whether lower levels overlap an empty range, which fails one of
 * its assertions (docs/decisions/0177). This module replaces that
 * function of the shared library. RocksDB 7.8 has no such function, so nothing is replaced there.
 */
#ifndef Q_STORE_ROCKS_ROCKS_RANGE_HOOK_H
#define Q_STORE_ROCKS_ROCKS_RANGE_HOOK_H

#include <stdbool.h>

/* Whether the linked RocksDB has that assertion, and has not called the hook yet. */
bool rocks_range_hook_is_unproven(void);

#endif
