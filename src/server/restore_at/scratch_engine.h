/* A node's storage engine in a temporary directory, with small caches. */
#ifndef Q_SERVER_RESTORE_AT_SCRATCH_ENGINE_H
#define Q_SERVER_RESTORE_AT_SCRATCH_ENGINE_H

#include "server/restore_at/scratch_space.h"
#include "server/threads/flush_thread.h"

struct scratch_engine {
    struct engine *engine;
    /* Private. */
    const char *parent;
    struct scratch_directory *directory;
    struct engine *rocks;
    struct rocks_preload *preload; /* Until scratch_engine_end_load has succeeded. */
    struct flush_thread flush_thread;
    struct flusher thread;
    int (*flush)(void *argument); /* The write-back cache's flush job. */
    void *flush_argument;
    size_t write_cache_size;
    uint64_t flush_count; /* At the last result of scratch_engine_new_size. */
};

/* `parent` is borrowed. The caches are sized by `input`. The caller must close the engine even
 * after false, for which `error` says why. */
bool scratch_engine_open(struct scratch_engine *scratch,
                         const char *parent,
                         struct replay_input input,
                         char *error,
                         size_t error_size);
/* Loads the initial rows, in ascending order and before any use of `engine`. Returns Q_OK, Q_EPROTO
 * if a row is out of order, or the engine's error. */
int scratch_engine_load(struct scratch_engine *scratch, struct bytes key, struct bytes value);
int scratch_engine_end_load(struct scratch_engine *scratch);
/* Returns the size of RocksDB's files if it may have changed: during the load, or after a flush
 * since the last call. Otherwise returns 0. */
uint64_t scratch_engine_new_size(struct scratch_engine *scratch);
/* Limits the write-back cache to its smallest size from here on, which leaves memory for large
 * rows. */
void scratch_engine_limit(struct scratch_engine *scratch);
/* Frees memory: flushes and empties the write-back cache, and waits for compactions to end, since
 * they hold a block of each input file. Returns Q_OK or the engine's error. */
int scratch_engine_shrink(struct scratch_engine *scratch);
/* Describes an error that the engine has returned. */
void scratch_engine_explain(const struct scratch_engine *scratch,
                            int err,
                            char *error,
                            size_t error_size);
/* Closes the engine and removes its files. A zeroed struct is fine. */
void scratch_engine_close(struct scratch_engine *scratch);

#endif
