/* Tunes RocksDB for a scratch database that is only written in bulk, through the write-back cache,
 * as by a restore.
 *
 * A node's settings favour latency: level 0 may hold hundreds of MiB, and is merged with a base
 * level of up to 256 MiB. In a small database, each such merge would rewrite all data, and need
 * disk space for two copies of it. The settings here scale with the data instead.
 *
 * `engine` must come from rocks_open_below_cache with `is_scratch`.
 */
#ifndef Q_STORE_ROCKS_ROCKS_SCRATCH_H
#define Q_STORE_ROCKS_ROCKS_SCRATCH_H

#include "store/engine.h"

/* In bytes. */
struct scratch_sizes {
    uint64_t initial;  /* The data that is loaded first. */
    uint64_t expected; /* All data that will be written. */
    uint64_t flush;    /* About one flush of the write-back cache. */
};

/* Chooses the sizes of levels and files. */
void rocks_scratch_configure(struct engine *engine, struct scratch_sizes sizes);
/* Waits until no compaction is due. Call it before each flush, in any thread: overwritten rows
 * then do not pile up, and a lookup meets few files. */
void rocks_scratch_await_compactions(struct engine *engine);

/* Writes ascending rows straight into the last level of an empty database. */
struct rocks_preload;

/* `directory` is the engine's. The caller owns the result. */
struct rocks_preload *rocks_preload_new(struct engine *engine,
                                        const char *directory,
                                        struct scratch_sizes sizes);
/* Q_EPROTO if the key is not above the last one, or an error of an engine. */
int rocks_preload_put(struct rocks_preload *preload, struct bytes key, struct bytes value);
/* Makes all rows readable. Q_OK or an error of an engine. */
int rocks_preload_finish(struct rocks_preload *preload);
/* RocksDB's text of the last error, or "". Borrowed. */
const char *rocks_preload_error(const struct rocks_preload *preload);
/* NULL is fine. */
void rocks_preload_free(struct rocks_preload *preload);

#endif
