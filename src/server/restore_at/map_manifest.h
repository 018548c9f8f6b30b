/* Makes a backup's manifest (docs/formats/backup.md) from the state of group 0. */
#ifndef Q_SERVER_RESTORE_AT_MAP_MANIFEST_H
#define Q_SERVER_RESTORE_AT_MAP_MANIFEST_H

#include "cli/connect/cluster_client.h"
#include "db/machine/machine.h"

/* Adds the keyspaces, each with empty `data`, and the users, functions and scripts. `client` is for
 * warnings. Q_OK or the engine's error. */
int map_manifest_fill(struct machine *root, const struct cluster_client *client, json_t *manifest);

#endif
