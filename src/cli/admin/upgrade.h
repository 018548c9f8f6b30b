/* `quorate upgrade`: shows the progress of a rolling upgrade, and finalizes it. */
#ifndef Q_CLI_ADMIN_UPGRADE_H
#define Q_CLI_ADMIN_UPGRADE_H

#include "cli/connect/cluster_client.h"

#define UPGRADE_SUMMARY_SIZE 300

enum cli_exit upgrade_status(const struct cluster_client *client);
/* `kept` is a borrowed list of the keyspaces' names that keep their replication factor. */
enum cli_exit upgrade_finalize(const struct cluster_client *client, json_t *kept);

/* Writes one sentence on `upgrade`, the JSON of GET /v1/cluster/upgrade, and returns whether an
 * upgrade is pending. Anything but an object (from a node without a map) gives false and an empty
 * text. */
bool upgrade_summarize(const json_t *upgrade, char out_text[UPGRADE_SUMMARY_SIZE]);

#endif
