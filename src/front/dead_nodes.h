/* Keeps the replicas of a new or resharded keyspace off dead nodes, which could not serve them. */
#ifndef Q_FRONT_DEAD_NODES_H
#define Q_FRONT_DEAD_NODES_H

#include "node/router/map/map_change.h"

/* Adds the members of `map` that this node considers dead to command->dead. */
void dead_nodes_name(const struct control *control,
                     const struct cluster_map *map,
                     struct cluster_command *command);

#endif
