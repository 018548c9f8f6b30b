/* A read-only view of a data directory: reads pass through, and writes succeed without effect.
 *
 * Written data cannot be read back. So this suits code that writes and carries on, as a node's
 * startup does, but not code that reads what it wrote.
 */
#ifndef Q_NODE_OFFLINE_DRY_RUN_FILES_H
#define Q_NODE_OFFLINE_DRY_RUN_FILES_H

#include "store/file.h"

struct dry_run_files {
    struct files files;  /* The interface to pass to the code under dry run. */
    struct files *below; /* Borrowed. The real files. */
};

void dry_run_files_init(struct dry_run_files *frozen, struct files *below_it);

#endif
