/* Applies the map commands that pin leaders, evict them from nodes (core/cluster/leadership.h),
 * and record masters (core/cluster/masters.h). */
#include "base/err.h"
#include "base/mark.h"
#include "core/cluster/change/change_private.h"
#include "core/cluster/change/map_edit.h"
#include "core/cluster/masters.h"
#include "core/cluster/processes.h"

static int check_pin(struct change *change, const struct cluster_shard *shard, node_id id)
{
    if (cluster_shard_is_leaderless(change->map, shard)) {
        return change_refuse_about(change, "shard ", shard->group, " is leaderless");
    }
    if (!cluster_members_have(&shard->replicas, id)) {
        return change_refuse_about(change, "node ", id,
                                   " has no replica of this shard: see quorate status");
    }
    const struct cluster_node *node = cluster_map_node(change->map, id);
    if (node->state != CLUSTER_NODE_NORMAL) {
        return change_refuse_about(change, "node ", id, " is giving its replicas away");
    }
    if (node->evicts_leaders) {
        return change_refuse_about(change, "leaders are evicted from node ", id,
                                   ": undo that first, with quorate leader evict --undo");
    }
    return Q_OK;
}

int change_pin_leader(struct change *change)
{
    const struct cluster_command *command = change->command;
    struct cluster_shard *shard = map_edit_shard(change->map, command->group);
    if (change->map->cluster_version < CLUSTER_VERSION_3) {
        return change_refuse_on_old_map(change);
    }
    if (shard == NULL) {
        return change_refuse_about(change, "there is no shard ", command->group,
                                   ": see quorate status");
    }
    const int result =
        command->node.id == NODE_NONE ? Q_OK : check_pin(change, shard, command->node.id);
    if (result != Q_OK) {
        return result;
    }
    if (shard->pinned_leader == command->node.id) {
        return change_none(change, shard->group);
    }
    if (shard->changed != command->made_for) {
        return change_stale(change, "shard", shard->group, shard->changed);
    }
    shard->changed = change_begin(change, shard->group);
    shard->pinned_leader = command->node.id;
    if (shard->pinned_leader != NODE_NONE) {
        shard->master = NODE_NONE; /* The end of the pin leads to the default, not to this node. */
    }
    return Q_OK;
}

static bool eviction_differs(const struct cluster_node *cell, uint64_t process, bool evicts)
{
    return cluster_node_process(cell) == process && cell->evicts_leaders != evicts;
}

int change_evict_leaders(struct change *change)
{
    struct cluster_map *map = change->map;
    const struct cluster_node *asked = &change->command->node;
    const struct cluster_node *node = cluster_map_node(map, asked->id);
    if (map->cluster_version < CLUSTER_VERSION_3) {
        return change_refuse_on_old_map(change);
    }
    if (node == NULL) {
        return change_refuse_about(change, "there is no node ", asked->id,
                                   ": see quorate member list");
    }
    const uint64_t process = cluster_node_process(node);
    bool is_so = true;
    for (size_t i = 0; i < map->node_count; i++) {
        is_so = is_so && !eviction_differs(&map->nodes[i], process, asked->evicts_leaders);
    }
    if (is_so) {
        return change_none(change, node->id);
    }
    if (node->changed != change->command->made_for) {
        return change_stale(change, "node", node->id, node->changed);
    }
    const uint64_t version = change_begin(change, node->id);
    for (size_t i = 0; i < map->node_count; i++) {
        if (eviction_differs(&map->nodes[i], process, asked->evicts_leaders)) {
            map->nodes[i].evicts_leaders = asked->evicts_leaders;
            map->nodes[i].changed = version;
        }
    }
    return Q_OK;
}

int change_masters(struct change *change)
{
    struct cluster_map *map = change->map;
    const uint64_t made_for = change->command->made_for;
    if (map->cluster_version < CLUSTER_VERSION_6) {
        return change_refuse_on_old_map(change);
    }
    uint64_t version = 0;
    const struct cluster_shard *stale = NULL;
    struct reader r = reader_of(change->command->masters);
    while (reader_left(&r) > 0 && !r.failed) {
        struct cluster_shard *shard = map_edit_shard(map, read_u32(&r));
        const node_id master = read_u32(&r);
        if (shard == NULL || shard->master == master) {
            continue;
        }
        if (cluster_shard_last_change(shard) > made_for) {
            stale = shard;
        } else if (master == NODE_NONE || cluster_members_have(&shard->replicas, master)) {
            version = version == 0 ? change_begin(change, 0) : version;
            shard->master = master;
            shard->master_changed = version;
            Q_MARK_IF(MASTER_RECORDED, master != NODE_NONE);
            Q_MARK_IF(MASTER_CLEARED, master == NODE_NONE);
        }
    }
    return version == 0 && stale != NULL
               ? change_stale(change, "shard", stale->group, cluster_shard_last_change(stale))
               : Q_OK;
}
