/* Keeps the replicas of a new or resharded keyspace off dead nodes, where nobody would serve them.
 */
#ifndef Q_FRONT_DEAD_NODES_H
#define Q_FRONT_DEAD_NODES_H

#include "node/router/map_change.h"

/* Lists the members of `map` that this node takes for dead in the command. */
void dead_nodes_name(const struct control *control,
                     const struct cluster_map *map,
                     struct cluster_command *command);

#endif
