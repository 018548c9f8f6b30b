/* `quorate split-brain`: shows the other clusters that share nodes or addresses with this one, and
 * lets the operator choose which cluster to keep. */
#ifndef Q_CLI_ADMIN_SPLIT_BRAIN_H
#define Q_CLI_ADMIN_SPLIT_BRAIN_H

#include "cli/connect/cluster_client.h"

#define SPLIT_BRAIN_TEXT_SIZE 400

/* Writes to `out_text` what `foreign`, an entry of `foreign_clusters` in a status document, means
 * and what to do about it. */
void split_brain_explain(const json_t *status,
                         const json_t *foreign,
                         char out_text[SPLIT_BRAIN_TEXT_SIZE]);

enum cli_exit split_brain_status(const struct cluster_client *client);
enum cli_exit split_brain_keep(const struct cluster_client *client, const char *cluster_id);

#endif
