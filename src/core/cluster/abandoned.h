/* Size checks for a shard's list of abandoned nodes. A shard's target is the set of nodes that its
 * replicas are moving to. If the target is replaced during a move, nodes of the old target may
 * already hold data. Those that are in neither the replicas nor the new target are listed as
 * abandoned. The planner and the commands that change the map share these checks. */
#ifndef Q_CORE_CLUSTER_ABANDONED_H
#define Q_CORE_CLUSTER_ABANDONED_H

#include "core/cluster/map.h"

/* Computes the abandoned list that results when `target` replaces the shard's target. Returns false
 * if the list would be too long. */
bool abandoned_after_retarget(const struct cluster_shard *shard,
                              const struct cluster_members *target,
                              struct cluster_members *out_abandoned);
/* Whether `abandoned` has room for the nodes of `from` that are not in `to`. */
bool abandoned_has_room(const struct cluster_members *abandoned,
                        const struct cluster_members *from,
                        const struct cluster_members *to);

#endif
