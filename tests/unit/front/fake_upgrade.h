/* The fake node's cluster version: that of its map, and every member supports the newest one. */
#ifndef Q_TESTS_UNIT_FRONT_FAKE_UPGRADE_H
#define Q_TESTS_UNIT_FRONT_FAKE_UPGRADE_H

#include "node/links/upgrade.h"

uint16_t node_cluster_version(const struct node *node)
{
    const struct cluster_map *map = node_map(node);
    return map != NULL ? map->cluster_version : 0;
}

bool node_has_version(const struct node *node, uint16_t cluster_version)
{
    return node_cluster_version(node) >= cluster_version;
}

uint16_t node_supported_version(const struct node *node, node_id id)
{
    (void)node;
    (void)id;
    return CLUSTER_VERSION_MAX;
}

bool node_finalize_command(const struct node *node,
                           struct cluster_command *out_command,
                           struct buf *why)
{
    (void)why;
    *out_command = (struct cluster_command){.kind = CLUSTER_COMMAND_FINALIZE,
                                            .made_for = node_map(node)->version,
                                            .cluster_version = CLUSTER_VERSION_MAX};
    return true;
}

#endif
