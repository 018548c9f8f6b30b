/* Backs up and restores Lua function libraries and stored scripts, which are the members
 * `functions` and `scripts` of the manifest. */
#ifndef Q_CLI_BACKUP_SCRIPTS_H
#define Q_CLI_BACKUP_SCRIPTS_H

#include "cli/connect/cluster_client.h"
#include "cli/connect/cluster_session.h"

/* Fetches the cluster's functions and scripts, and adds them to `manifest`. Prints an error and
 * returns false on failure. */
bool backup_scripts_fetch(const struct cluster_client *client, json_t *manifest);
/* Adds one page of GET /v1/cluster/scripts to `manifest`. *size accumulates the bytes of all pages,
 * and must start at 0. Prints a warning and returns false when the manifest has no room for
 * more. */
bool backup_scripts_add_page(const struct cluster_client *client,
                             const json_t *page,
                             json_t *manifest,
                             size_t *size);
/* Returns whether `functions` and `scripts` are each absent or well-formed. */
bool backup_scripts_are_sound(const json_t *manifest);
/* Loads the manifest's functions and scripts into the cluster. A library replaces one of the same
 * name. Stored scripts are only a cache, so failing to load them is only a warning. Prints an error
 * and returns false on failure. */
bool backup_scripts_restore(const struct cluster_client *client,
                            struct cluster_session *session,
                            const json_t *manifest);

#endif
