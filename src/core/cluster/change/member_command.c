#include "core/cluster/change/member_command.h"

void cluster_command_for_state(const struct cluster_map *map,
                               node_id id,
                               enum cluster_node_state state,
                               struct cluster_command *out_command)
{
    const struct cluster_node *node = cluster_map_node(map, id);
    const bool leaves_at_once = map->cluster_version < CLUSTER_VERSION_3 && node != NULL &&
                                node->state == CLUSTER_NODE_JOINING &&
                                state == CLUSTER_NODE_REMOVING;
    *out_command = (struct cluster_command){
        .kind = CLUSTER_COMMAND_STATE,
        .made_for = node != NULL ? node->changed : map->version,
        .node = {.id = id, .state = leaves_at_once ? CLUSTER_NODE_LEFT : state}};
}
