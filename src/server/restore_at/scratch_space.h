/* Estimates, announces and checks the disk space of a replay (docs/reference/archive.md). */
#ifndef Q_SERVER_RESTORE_AT_SCRATCH_SPACE_H
#define Q_SERVER_RESTORE_AT_SCRATCH_SPACE_H

#include "cli/connect/cluster_client.h"

/* Zeroed = nothing has been announced. */
struct scratch_space {
    uint64_t announced_size;
};

/* Stored bytes that a replay will read. */
struct replay_input {
    uint64_t base_size;
    uint64_t log_size;
};

/* Prints how much space the replay needs in `directory`, unless as much was announced before.
 * Returns false, with `error`, if not even the base fits. */
bool scratch_space_announce(struct scratch_space *space,
                            const struct cluster_client *client,
                            const char *directory,
                            struct replay_input input,
                            char *error,
                            size_t error_size);
/* Announces a higher estimate if RocksDB's files, of `files_size` bytes, are about to outgrow the
 * last one. A short command can write much data, so the size of the log is not a strict bound. */
void scratch_space_follow(struct scratch_space *space,
                          const struct cluster_client *client,
                          const char *directory,
                          uint64_t files_size);

#endif
