/* Whether a cluster may go on without a silent node that a client removes, or a plan evicts.
 *
 * Only naming a dead node gives up its data (core/cluster/planner/last_replica.h). A node that is
 * heard even once after the request was alive, however long it is silent later.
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
/* The node was alive, and holds a last complete replica: the cluster must not go on without it. */
bool eviction_is_needed(const struct control *control, node_id id, uint64_t named_at_ms);
/* The node at that peer address whose removal waits for its last complete replica, and which a
 * client may therefore name again; NODE_NONE = there is none. */
node_id eviction_awaited_at(const struct node_context *ctx, const char *peer);
/* Q_OK: the shard keeps a complete replica without those that were silent for `silence_ms`.
 * Q_EAGAIN: one that answers may still be filling. Q_EUNAVAILABLE: there is none. */
int eviction_check(const struct control *control,
                   const struct cluster_shard *shard,
                   uint32_t silence_ms);

#endif
