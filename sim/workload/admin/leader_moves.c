#include "sim/workload/admin/leader_moves.h"

#include "base/hash.h"
#include "node/control/rebalance/slow_disk.h"
#include "node/groups/disk_space.h"
#include "sim/fault/budget.h"
#include "sim/world/world.h"

static const struct cluster_shard *group_at(const struct cluster_map *map, size_t place)
{
    return place == 0 ? &map->root : &map->shards[place - 1];
}

/* Sets a keyspace's leader zone to the zone of some node, or to none. */
static void draw_zone(struct prng *prng, const struct cluster_map *map, struct cluster_command *out)
{
    const struct cluster_keyspace *keyspace =
        &map->keyspaces[prng_below(prng, map->keyspace_count)];
    const uint64_t place = prng_below(prng, map->node_count + 1);
    *out = (struct cluster_command){
        .kind = CLUSTER_COMMAND_ALTER, .made_for = keyspace->changed, .keyspace = *keyspace};
    out->keyspace.leader_zone =
        place < map->node_count ? map->nodes[place].zone : (struct cluster_name){0};
}

bool leader_moves_draw(struct world *world,
                       const struct cluster_map *map,
                       struct cluster_command *out_command)
{
    /* A separate generator, so that the admin client's other draws do not depend on these. */
    struct prng prng;
    prng_init(&prng,
              hash_bytes_seeded(bytes_of_text("leaders"), world->options.seed) + world->now_us);
    if (world->options.permanent) {
        return false;
    }
    if (world->options.zone_count > 0 && prng_chance(&prng, 1, 4)) {
        draw_zone(&prng, map, out_command);
        return true;
    }
    if (!prng_chance(&prng, 1, 5)) {
        return false;
    }
    if (prng_chance(&prng, 1, 2)) {
        const struct cluster_node *node = &map->nodes[prng_below(&prng, map->node_count)];
        *out_command = (struct cluster_command){
            .kind = CLUSTER_COMMAND_EVICT_LEADERS,
            .made_for = node->changed,
            .node = {.id = node->id, .evicts_leaders = !node->evicts_leaders}};
        return true;
    }
    const struct cluster_shard *shard =
        group_at(map, (size_t)prng_below(&prng, map->shard_count + 1));
    const uint64_t place = prng_below(&prng, shard->replicas.count + 1U);
    *out_command = (struct cluster_command){
        .kind = CLUSTER_COMMAND_PIN_LEADER,
        .made_for = shard->changed,
        .group = shard->group,
        .node.id = place < shard->replicas.count ? shard->replicas.nodes[place] : NODE_NONE};
    return true;
}

static bool may_lead(const struct world *world, node_id id)
{
    const struct cluster_node *node = cluster_map_node(world->maps.map, id);
    return node->state == CLUSTER_NODE_NORMAL && !node->evicts_leaders &&
           budget_is_in_core(world, id) && host_has_booted(&world->hosts[id]) &&
           node_disk_level(world->hosts[id].node->groups, id) == DISK_OK;
}

static bool is_in_zone(const struct world *world, const struct cluster_shard *shard, node_id id)
{
    const struct cluster_keyspace *keyspace =
        cluster_map_keyspace(world->maps.map, shard->keyspace);
    const struct cluster_node *node = cluster_map_node(world->maps.map, id);
    return keyspace != NULL && node != NULL && node->zone.text[0] != '\0' &&
           strcmp(node->zone.text, keyspace->leader_zone.text) == 0;
}

/* Whether the leader is outside the leader zone although a replica there could lead. Nodes marked
 * as slow do not count, since that mark outlasts the rest of a run. */
static bool shuns_zone(const struct world *world, const struct cluster_shard *shard, node_id leader)
{
    if (is_in_zone(world, shard, leader) || shard->pinned_leader != NODE_NONE) {
        return false;
    }
    for (size_t i = 0; i < shard->replicas.count; i++) {
        const node_id id = shard->replicas.nodes[i];
        if (is_in_zone(world, shard, id) && may_lead(world, id) &&
            !slow_disk_is_marked(world->hosts[id].node->control, id)) {
            return true;
        }
    }
    return false;
}

static bool is_misled(const struct world *world, const struct cluster_shard *shard, node_id leader)
{
    const struct cluster_members *replicas = &shard->replicas;
    if (cluster_members_have(replicas, shard->pinned_leader) &&
        may_lead(world, shard->pinned_leader)) {
        return leader != shard->pinned_leader;
    }
    bool has_other = false;
    for (size_t i = 0; i < replicas->count; i++) {
        has_other = has_other || may_lead(world, replicas->nodes[i]);
    }
    return (has_other && cluster_map_node(world->maps.map, leader)->evicts_leaders) ||
           shuns_zone(world, shard, leader);
}

bool leader_moves_are_done(const struct world *world)
{
    const struct cluster_map *map = world->maps.map;
    for (size_t i = 0; map->version > 0 && i <= map->shard_count; i++) {
        const struct cluster_shard *shard = group_at(map, i);
        for (size_t k = 0; k < shard->replicas.count && !cluster_shard_is_moving(shard); k++) {
            const node_id id = shard->replicas.nodes[k];
            const struct raft *raft =
                id <= world->options.node_count ? host_raft(&world->hosts[id], shard->group) : NULL;
            if (raft != NULL && raft->role == RAFT_LEADER && is_misled(world, shard, id)) {
                return false;
            }
        }
    }
    return true;
}

bool leader_moves_explain(const struct world *world, group_id group, node_id leader, raft_term term)
{
    const struct cluster_shard *shard = cluster_map_shard(world->maps.map, group);
    const bool was_in_zone = shard != NULL && is_in_zone(world, shard, leader);
    for (size_t i = 0; shard != NULL && i < shard->replicas.count; i++) {
        const node_id id = shard->replicas.nodes[i];
        if (id == leader && was_in_zone) {
            return false; /* Within the zone, earlier replicas are preferred. */
        }
        const bool is_default = i == 0 && world->options.prefer_after_ms > 0 && !was_in_zone;
        const struct raft *raft = host_raft(&world->hosts[id], group);
        if (id != leader && (is_default || is_in_zone(world, shard, id)) && raft != NULL &&
            raft->hard.term == term && raft->hard.vote == id) {
            return true;
        }
    }
    return false;
}
