#include "front/dead_nodes.h"

#include "node/control/health/local_status.h"

void dead_nodes_name(const struct control *control,
                     const struct cluster_map *map,
                     struct cluster_command *command)
{
    for (size_t i = 0; i < map->node_count; i++) {
        if (!node_is_alive(control, map->nodes[i].id)) {
            command->dead[command->dead_count++] = map->nodes[i].id;
        }
    }
}
