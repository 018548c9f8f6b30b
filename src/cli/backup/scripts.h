/* The function libraries and stored scripts of a backup: `functions` and `scripts` of the manifest.
 */
#ifndef Q_CLI_BACKUP_SCRIPTS_H
#define Q_CLI_BACKUP_SCRIPTS_H

#include "cli/connect/cluster_client.h"
#include "cli/connect/cluster_session.h"

/* Adds those that the cluster has to an object, as members of a manifest. False after a message. */
bool backup_scripts_fetch(const struct cluster_client *client, json_t *manifest);
/* The same for one page of GET /v1/cluster/scripts. *size counts from 0 over all pages. False after
 * a warning, when there is no room for more. */
bool backup_scripts_add_page(const struct cluster_client *client,
                             const json_t *page,
                             json_t *manifest,
                             size_t *size);
/* Whether those members are absent or have the right types. */
bool backup_scripts_are_sound(const json_t *manifest);
/* Loads them; a library replaces one of the same name. Scripts are only a cache, so a refusal of
 * them is a warning. False after a message. */
bool backup_scripts_restore(const struct cluster_client *client,
                            struct cluster_session *session,
                            const json_t *manifest);

#endif
