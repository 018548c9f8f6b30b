/* Plans the disaster recovery of leaderless shards. */
#ifndef Q_NODE_OFFLINE_RECOVER_LEADERLESS_H
#define Q_NODE_OFFLINE_RECOVER_LEADERLESS_H

#include "node/control/disaster/recover.h"

/* Ends a sealed reshard in plan->old_map if an old shard is lost, and the survivors have at least
 * as large a share of the new shards as of the old ones. It may have ended without their knowledge.
 * Other reshards are cancelled in the new map. */
void recover_finish_reshards(struct recover_plan *plan);
/* Fills in the plan for `group`, whose id is already set. `shard` is its entry in the old cluster
 * map. */
void recover_plan_leaderless(const struct recover_plan *plan,
                             const struct cluster_shard *shard,
                             struct recover_group *group);

#endif
