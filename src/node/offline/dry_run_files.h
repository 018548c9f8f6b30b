/* A data directory that can be read, and seems to take whatever is written.
 *
 * Nothing reaches the files below. What was written is not read back either, but for the result: so
 * it is for those who write and go on, as a start does, not for those who look at what they wrote.
 */
#ifndef Q_NODE_OFFLINE_DRY_RUN_FILES_H
#define Q_NODE_OFFLINE_DRY_RUN_FILES_H

#include "store/file.h"

struct dry_run_files {
    struct files files;  /* For the reader. */
    struct files *below; /* Borrowed. */
};

void dry_run_files_init(struct dry_run_files *frozen, struct files *below_it);

#endif
