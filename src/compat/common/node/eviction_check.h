/* Decides whether a cluster may drop a silent node that a client removes or a placement plan
 * evicts.
 *
 * A node's data is given up only if the node was dead when its removal was requested, at
 * `named_at_ms` (core/cluster/planner/last_replica.h). A node that is heard even once after that
 * time counts as alive, however long it is silent later.
 */
#ifndef Q_COMPAT_COMMON_NODE_EVICTION_CHECK_H
#define Q_COMPAT_COMMON_NODE_EVICTION_CHECK_H

#include "core/cluster/map.h"
#include "node/parts.h"

#include <stdbool.h>

enum eviction_state { EVICTION_UNKNOWN, EVICTION_ALIVE, EVICTION_DEAD };

/* The caller repeats eviction_probe while the result is EVICTION_UNKNOWN. */
enum eviction_state eviction_state_of(const struct control *control,
                                      node_id id,
                                      uint64_t named_at_ms);
/* Asks the node for a sign of life, directly and through the other members. */
void eviction_probe(struct control *control, node_id id);
/* Returns whether the node was alive after `named_at_ms` and holds the last complete replica of a
 * shard. Such a node must not be dropped. */
bool eviction_is_needed(const struct control *control, node_id id, uint64_t named_at_ms);
/* Returns the node at that peer address if its removal is waiting because it holds a shard's last
 * complete replica, else NODE_NONE. A client may request that removal again. */
node_id eviction_awaited_at(const struct node_context *ctx, const char *peer);
/* Checks that the shard keeps a complete replica without the nodes that have been silent for
 * `silence_ms`. Returns Q_OK if so, Q_EAGAIN if the surviving replicas may still be copying data,
 * and Q_EUNAVAILABLE if none survives. */
int eviction_check(const struct control *control,
                   const struct cluster_shard *shard,
                   uint32_t silence_ms);

#endif
