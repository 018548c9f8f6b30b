/* What a node does differently while its cluster map is below CLUSTER_VERSION_MIN.
 *
 * That lasts from the opening of an old data directory (server/old_data/wait.h) until group 0 has
 * finalized the map at that version (node/control/membership/old_data/finalize.h). The node behaves
 * as at CLUSTER_VERSION_MIN throughout, but an old map applies its commands by old rules, and lacks
 * settings that finalizing derives, such as the format of numbers in scripts. So the node refuses
 * all other requests meanwhile, its own included.
 */
#ifndef Q_NODE_CONTEXT_OLD_DATA_OLD_MAP_H
#define Q_NODE_CONTEXT_OLD_DATA_OLD_MAP_H

#include "db/machine/machine.h"
#include "node/parts.h"

#define OLD_MAP_TEXT                                                                               \
    "the data of an earlier release is being upgraded, which needs a majority of the nodes"

/* Whether the request may be submitted while ctx->has_old_map. */
bool old_map_admits(const struct request *request);
/* Whether the cluster was founded before nodes recorded when that was. The node must be booted. */
bool old_map_has_no_age(const struct node_context *ctx);

#endif
