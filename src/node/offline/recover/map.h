/* The cluster map of a rescue: which one the old cluster ended with, and what becomes of it. */
#ifndef Q_NODE_OFFLINE_RECOVER_MAP_H
#define Q_NODE_OFFLINE_RECOVER_MAP_H

#include "node/control/disaster/recover.h"

/* The newest map that the surveys prove: the newest one that a survivor has acted on, and, when
 * that leads to it, what the best log of group 0 makes of it. The caller owns it. */
struct cluster_map *recover_last_map(const struct recover_survey *surveys, size_t count);

/* The map of the new cluster: plan->old_map without the nodes that were not surveyed, each group
 * where plan->groups says. The caller owns it; NULL when it would be no valid map. */
struct cluster_map *recover_new_map(const struct recover_plan *plan, uint64_t cluster_id);

#endif
