/* Warns before a node leaves with log entries that an archive lacks and no other node has. */
#ifndef Q_CLI_ADMIN_ARCHIVE_RISK_H
#define Q_CLI_ADMIN_ARCHIVE_RISK_H

#include "cli/connect/cluster_client.h"

/* Prints a warning if an archive is behind and depends on node `number` or another cell of its
 * process. `stays` says that the node remains a member. Asks every node if an archive is behind,
 * and otherwise only the client's. Returns true if the node's leaving would cause a gap that
 * waiting for the archiver avoids. */
bool archive_risk_warn(const struct cluster_client *client, int64_t number, bool stays);

/* Counts the shards of which the staying nodes lack entries that the leaving ones have. Both
 * arguments are lists in the form of `unarchived` in GET /v1/cluster/archives. If `leaving` is
 * NULL, the leaving nodes did not answer, and may have any entry. */
size_t archive_risk_count(const json_t *staying, const json_t *leaving);

#endif
