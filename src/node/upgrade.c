/* The version gate. */
#include "node/node_private.h"

bool node_has_version(const struct node *node, uint16_t cluster_version)
{
    return cluster_version <= (node->booted ? node->view.map->cluster_version : CLUSTER_VERSION_1);
}
