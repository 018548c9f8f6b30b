/* How large a simulated cluster may be: less than a real one, so that a run stays quick. */
#ifndef Q_SIM_WORLD_LIMITS_H
#define Q_SIM_WORLD_LIMITS_H

#include "base/limits.h"

/* Ids are from 1. Checkers watch every subset of the nodes, which there may not be many of. */
#define SIM_NODES_MAX 9
/* Ids of groups are below it: group 0 is that of the cluster map, the others hold keys. */
#define SIM_GROUPS_MAX 32
/* Of those that a run begins with. */
#define SIM_SHARDS_MAX 16

#endif
