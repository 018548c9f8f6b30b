/* Keeps RocksDB small below a table that is only written in bulk, as by a restore.
 *
 * A node's settings favour latency: level 0 may hold hundreds of MiB, and is merged with a base
 * level of up to 256 MiB. Below that size each merge rewrites all data, beside the old copy.
 *
 * `engine` is one of rocks_open_below_table. Calls come from the owner's thread. */
#ifndef Q_STORE_ROCKS_SCRATCH_H
#define Q_STORE_ROCKS_SCRATCH_H

#include "store/engine.h"

/* Chooses small levels, and files that suit about `expected_size` bytes of data. */
void rocks_scratch_configure(struct engine *engine, uint64_t expected_size);
/* Waits while compactions are behind, so that overwritten rows do not pile up. */
void rocks_scratch_await_compactions(struct engine *engine);

#endif
