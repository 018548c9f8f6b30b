/* A shard's list of abandoned nodes: those that may hold its data, but are in neither its replicas
 * nor its target. The planner and the map's commands both ask here whether the list has room. */
#ifndef Q_CORE_CLUSTER_ABANDONED_H
#define Q_CORE_CLUSTER_ABANDONED_H

#include "core/cluster/map.h"

/* The list once `target` has replaced the shard's target. False if it would be too long. */
bool abandoned_after_retarget(const struct cluster_shard *shard,
                              const struct cluster_members *target,
                              struct cluster_members *out_abandoned);
/* Whether the list can also take those of `from` that are not in `to`. */
bool abandoned_has_room(const struct cluster_members *abandoned,
                        const struct cluster_members *from,
                        const struct cluster_members *to);

#endif
