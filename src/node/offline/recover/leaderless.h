/* Plans the disaster recovery of leaderless shards. */
#ifndef Q_NODE_OFFLINE_RECOVER_LEADERLESS_H
#define Q_NODE_OFFLINE_RECOVER_LEADERLESS_H

#include "node/control/disaster/recover.h"

/* Fills in the plan for `group`, whose id is already set. `shard` is its entry in the old cluster
 * map. */
void recover_plan_leaderless(const struct recover_plan *plan,
                             const struct cluster_shard *shard,
                             struct recover_group *group);

#endif
