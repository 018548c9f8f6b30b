/* Size limits of a simulated cluster. They are lower than the real ones, to keep runs fast. */
#ifndef Q_SIM_WORLD_LIMITS_H
#define Q_SIM_WORLD_LIMITS_H

#include "base/limits.h"

/* Node ids start at 1. The limit is low because checkers examine every subset of the nodes. */
#define SIM_NODES_MAX 9
/* Group ids are below this. Group 0 holds the cluster map, and the others hold keys. */
#define SIM_GROUPS_MAX 32
/* Most shards that a run starts with. */
#define SIM_SHARDS_MAX 16

#endif
