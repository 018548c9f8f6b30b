/* The fake node's cluster version: that of its map, and every member supports the newest one. */
#ifndef Q_TESTS_UNIT_FRONT_FAKE_UPGRADE_H
#define Q_TESTS_UNIT_FRONT_FAKE_UPGRADE_H

#include "harness/fake_parts.h"
#include "node/links/upgrade.h"

uint16_t node_cluster_version(const struct node_context *ctx)
{
    const struct cluster_map *map = node_map(ctx);
    return map != NULL ? map->cluster_version : 0;
}

bool node_has_version(const struct node_context *ctx, uint16_t cluster_version)
{
    return node_cluster_version(ctx) >= cluster_version;
}

uint16_t upgrade_required_version(const struct links *links)
{
    return node_cluster_version(fake_parts_of(links)->ctx);
}

uint16_t node_supported_version(const struct links *links, node_id id)
{
    (void)links;
    (void)id;
    return CLUSTER_VERSION_MAX;
}

bool node_finalize_command(const struct links *links,
                           struct cluster_command *out_command,
                           struct buf *why)
{
    (void)why;
    *out_command =
        (struct cluster_command){.kind = CLUSTER_COMMAND_FINALIZE,
                                 .made_for = node_map(fake_parts_of(links)->ctx)->version,
                                 .cluster_version = CLUSTER_VERSION_MAX};
    return true;
}

#endif
