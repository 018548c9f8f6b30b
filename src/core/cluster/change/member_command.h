/* Turns an operator's wish about a member into the command for the map as it is now. Pure. */
#ifndef Q_CORE_CLUSTER_CHANGE_MEMBER_COMMAND_H
#define Q_CORE_CLUSTER_CHANGE_MEMBER_COMMAND_H

#include "core/cluster/change/change.h"

/* The command that makes the node normal, draining or removing. Below cluster version 3 a joining
 * node cannot be removing; it holds nothing, so it leaves at once. The node need not be in the map:
 * applying the command then says whether it ever was. */
void cluster_command_for_state(const struct cluster_map *map,
                               node_id id,
                               enum cluster_node_state state,
                               struct cluster_command *out_command);

#endif
