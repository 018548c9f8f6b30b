/* Plans the disaster recovery of leaderless shards. */
#ifndef Q_NODE_OFFLINE_RECOVER_LEADERLESS_H
#define Q_NODE_OFFLINE_RECOVER_LEADERLESS_H

#include "node/control/disaster/recover.h"

/* Ends a sealed reshard in plan->old_map if that keeps more keys, and drops none that a complete
 * old replica has: the survivors have all new shards but not all old ones, or some new and no old
 * one. The reshard may have ended without their knowledge. Other reshards are cancelled in the new
 * map. Sets plan->torn_keyspace. */
void recover_finish_reshards(struct recover_plan *plan);
/* Fills in the plan for `group`, whose id is already set. `shard` is its entry in the old cluster
 * map. */
void recover_plan_leaderless(const struct recover_plan *plan,
                             const struct cluster_shard *shard,
                             struct recover_group *group);

#endif
