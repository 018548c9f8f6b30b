/* The object store backend for a local directory. Objects are files of mode 0600, in directories of
 * mode 0700.
 *
 * An object is written to a hidden temporary file in its folder, synced and then renamed.
 */
#ifndef Q_CLI_BACKUP_STORE_DIRECTORY_H
#define Q_CLI_BACKUP_STORE_DIRECTORY_H

#include "cli/backup/store/backend.h"

#define DIRECTORY_PATH_SIZE (PATH_MAX + 2 * OBJECT_NAME_SIZE)

extern const struct object_backend directory_backend;

void directory_path(const struct object_store *store,
                    const char *name,
                    char out[DIRECTORY_PATH_SIZE]);
/* Reports errno as "cannot be ACTION: ...", and returns Q_ENOSPC or Q_EIO. */
int directory_fail(struct object_store *store, const char *name, const char *action);

/* Implements object_backend.list. Holds at most twice `page_size` names of a directory in memory,
 * and reads the directory once for each page. */
int directory_list(struct object_store *store,
                   const struct object_query *query,
                   size_t page_size,
                   object_visit_fn visit,
                   void *context);

#endif
