/* A node's storage engine in a temporary directory, with small caches. */
#ifndef Q_SERVER_RESTORE_AT_SCRATCH_ENGINE_H
#define Q_SERVER_RESTORE_AT_SCRATCH_ENGINE_H

#include "server/flush_thread.h"

struct scratch_engine {
    struct engine *engine;
    /* Private. */
    const char *parent;
    struct scratch_directory *directory;
    struct engine *rocks;
    struct flush_thread flush_thread;
    size_t table_size;
    uint64_t flush_count; /* When scratch_engine_pace last waited. */
};

/* `parent` is borrowed, and the caches follow `expected_size`, the bytes of data. It must be closed
 * also after false, for which `error` says why. */
bool scratch_engine_open(struct scratch_engine *scratch,
                         const char *parent,
                         uint64_t expected_size,
                         char *error,
                         size_t error_size);
/* Call it often between writes. After a flush it waits for compactions that are behind, and returns
 * the size of the table files; otherwise 0. */
uint64_t scratch_engine_pace(struct scratch_engine *scratch);
/* Writes out and frees what is cached, and waits for compactions, which hold a block of each input.
 * Q_OK or the engine's error. */
int scratch_engine_shrink(struct scratch_engine *scratch);
/* Describes an error that the engine has returned. */
void scratch_engine_explain(const struct scratch_engine *scratch,
                            int err,
                            char *error,
                            size_t error_size);
/* Removes its files. All zero is fine. */
void scratch_engine_close(struct scratch_engine *scratch);

#endif
