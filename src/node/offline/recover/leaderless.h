/* Leaderless shards in a rescue. */
#ifndef Q_NODE_OFFLINE_RECOVER_LEADERLESS_H
#define Q_NODE_OFFLINE_RECOVER_LEADERLESS_H

#include "node/control/disaster/recover.h"

/* Fills in the rest of the group, whose shard this is in the old map. */
void recover_plan_leaderless(const struct recover_plan *plan,
                             const struct cluster_shard *shard,
                             struct recover_group *group);

#endif
