#include "front/http/admin/overview.h"

#include "front/http/answer.h"
#include "front/memory_limit.h"
#include "node/control/health/availability.h"
#include "node/control/health/local_status.h"
#include "node/groups/disk_space.h"
#include "node/raft/eviction/eviction_stats.h"

static void add_group(struct overview *overview, const struct cluster_shard *shard)
{
    int live = 0;
    for (size_t i = 0; i < shard->replicas.count; i++) {
        live += node_is_up(overview->front->node->control, shard->replicas.nodes[i]) ? 1 : 0;
    }
    const int spare = live - ((int)shard->replicas.count / 2 + 1);
    if (spare < overview->spare) {
        overview->spare = spare;
        overview->spare_group = shard->group;
    }
    if (spare < 0 && shard->group != CLUSTER_GROUP_ROOT && overview->stalled_shard == NULL) {
        overview->stalled_shard = shard;
    }
    overview->unavailable += shard->group != CLUSTER_GROUP_ROOT &&
                             !shard_is_available(overview->front->node->control, shard);
    overview->moving += cluster_shard_is_moving(shard) ? 1 : 0;
    const struct cluster_node *leader = cluster_map_node(
        overview->map, node_group_leader(overview->front->node->control, shard->group));
    if (leader != NULL && shard->group != CLUSTER_GROUP_ROOT) {
        http_json_append(overview->led[leader - overview->map->nodes],
                         http_json_of_count(shard->group));
    }
}

static void add_full_disks(struct overview *overview, const struct cluster_shard *shard)
{
    const struct cluster_map *map = overview->map;
    const struct groups *groups = overview->front->node->groups;
    if (!shard_is_in_use(map, shard) || disk_space_majority_has_room(groups, shard)) {
        return;
    }
    for (size_t i = 0; i < map->node_count; i++) {
        overview->is_disk_full[i] |= cluster_members_have(&shard->replicas, map->nodes[i].id) &&
                                     node_disk_level(groups, map->nodes[i].id) != DISK_OK;
    }
}

static void add_replica(struct overview *overview, size_t place)
{
    const struct cluster_map *map = overview->map;
    struct node_group_status group;
    node_group_status(overview->front->node->groups, place, &group);
    if (node_group_leader(overview->front->node->control, group.group) == NODE_NONE) {
        overview->leaderless_first =
            overview->leaderless == 0 ? group.group : overview->leaderless_first;
        overview->leaderless++;
    }
    for (size_t i = 0; i < map->node_count && group.role == RAFT_LEADER; i++) {
        uint64_t lag = 0;
        if (node_group_lag(overview->front->node->control, place, map->nodes[i].id, &lag)) {
            overview->lags[i] = lag > overview->lags[i] ? lag : overview->lags[i];
            overview->has_lag[i] = true;
            overview->leads = true;
        }
    }
}

void overview_init(struct overview *overview, const struct front *front)
{
    const struct cluster_map *map = node_map(front->node->ctx);
    *overview = (struct overview){.front = front, .map = map};
    node_status(front->node, &overview->status);
    overview->spare = CLUSTER_REPLICAS_MAX;
    overview->is_over_maxmemory = memory_limit_is_reached_now(overview->front);
    if (map != NULL) {
        overview->tolerance = node_fault_tolerance(overview->front->node->control);
    }
    for (size_t i = 0; map != NULL && i < map->node_count; i++) {
        overview->alive += node_is_up(overview->front->node->control, map->nodes[i].id) ? 1 : 0;
        overview->led[i] = json_array();
        overview->has_cells = overview->has_cells || map->nodes[i].first_cell != 0;
    }
    for (size_t i = 0; map != NULL && i <= map->shard_count; i++) {
        add_group(overview, i == 0 ? &map->root : &map->shards[i - 1]);
    }
    for (size_t i = 0; map != NULL && i < map->shard_count; i++) {
        add_full_disks(overview, &map->shards[i]);
    }
    for (size_t i = 0; map != NULL && i < node_group_count(overview->front->node->groups); i++) {
        add_replica(overview, i);
    }
}

bool overview_keyspace_is_full(const struct overview *overview,
                               const struct cluster_keyspace *keyspace)
{
    const struct groups *groups = overview->front->node->groups;
    const uint64_t quota = stored_quota_of(keyspace);
    return quota > 0 ? node_keyspace_size(groups, keyspace->id) >= quota
                     : eviction_stats_of(groups, keyspace->id).is_out_of_memory;
}
