/* Decides whether this node is ready enough that the operator may stop the next node in a rolling
 * restart. /readyz checks this in addition to whether the node can serve requests.
 *
 * A node that holds nothing can serve every request by forwarding. It is ready only when it has
 * restored the fault tolerance that its predecessor, or its previous process, provided:
 *
 *   - it has joined, and no group counts the node that it replaces among its replicas;
 *   - groups that shrank meanwhile (the map's, and keyspaces on all nodes) have grown back;
 *   - each of its replicas has caught up with its leader since the start.
 *
 * Once met, the last two conditions stay met: later moves and failures of other nodes do not make
 * the node unready. No condition waits for progress that needs a node that is down.
 */
#ifndef Q_NODE_CONTROL_HEALTH_READINESS_H
#define Q_NODE_CONTROL_HEALTH_READINESS_H

#include "core/cluster/map.h"
#include "node/parts.h"

#include <stdbool.h>

#define READINESS_TEXT_SIZE 256

/* The node must have booted. With `is_local` it need not have caught up, because that needs a
 * leader. If the result is false, `out_reason` says what the node waits for. */
bool node_is_ready(struct control *control, bool is_local, char out_reason[READINESS_TEXT_SIZE]);
/* True when a leaderless shard is placed at this node's address, and the node cannot yet stand in
 * for its other replicas. */
bool node_awaits_keys(const struct control *control, const struct cluster_shard *shard);

#endif
