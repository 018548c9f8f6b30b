/* The cluster map in a disaster recovery: finds the old cluster's last map, and derives the new
 * cluster's map from it. */
#ifndef Q_NODE_OFFLINE_RECOVER_MAP_H
#define Q_NODE_OFFLINE_RECOVER_MAP_H

#include "node/control/disaster/recover.h"

/* Returns the newest map that the surveys of the surviving directories prove. That is the newest
 * map that a survivor has used, or the result of replaying the best log of group 0, if that result
 * descends from it. The caller owns the map. */
struct cluster_map *recover_last_map(const struct recover_survey *surveys, size_t count);

/* Returns the new cluster's map: plan->old_map without the nodes that were not surveyed, and with
 * each group placed as plan->groups says. The caller owns it. Returns NULL if that map would be
 * invalid. */
struct cluster_map *recover_new_map(const struct recover_plan *plan, uint64_t cluster_id);

#endif
