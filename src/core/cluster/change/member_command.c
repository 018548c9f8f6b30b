#include "core/cluster/change/member_command.h"

void cluster_command_for_state(const struct cluster_map *map,
                               node_id id,
                               enum cluster_node_state state,
                               struct cluster_command *out_command)
{
    const struct cluster_node *node = cluster_map_node(map, id);
    *out_command = (struct cluster_command){.kind = CLUSTER_COMMAND_STATE,
                                            .made_for = node != NULL ? node->changed : map->version,
                                            .node = {.id = id, .state = state}};
}
