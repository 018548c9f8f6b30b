/* A read-only view of the table by which this node routes keys, for operators. */
#ifndef Q_NODE_CONTROL_HEALTH_PLACEMENT_VIEW_H
#define Q_NODE_CONTROL_HEALTH_PLACEMENT_VIEW_H

#include "core/cluster/placement.h"
#include "node/parts.h"

/* NULL when there is no such keyspace. Borrowed until the node's next turn. */
const struct placement *node_placement_view(const struct node_context *ctx, keyspace_id keyspace);

#endif
