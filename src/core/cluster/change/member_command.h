/* Builds the map command that changes a member's state, based on the current map. Pure. */
#ifndef Q_CORE_CLUSTER_CHANGE_MEMBER_COMMAND_H
#define Q_CORE_CLUSTER_CHANGE_MEMBER_COMMAND_H

#include "core/cluster/change/change.h"

/* Builds the command that makes the node normal, draining or removing. The node need not be
 * in the map: applying the command then tells whether it ever was. */
void cluster_command_for_state(const struct cluster_map *map,
                               node_id id,
                               enum cluster_node_state state,
                               struct cluster_command *out_command);

#endif
