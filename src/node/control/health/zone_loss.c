#include "node/control/health/zone_loss.h"

#include "core/cluster/processes.h"
#include "core/cluster/text.h"
#include "core/cluster/zones.h"
#include "node/context/facts.h"
#include "node/control/health/availability.h"
#include "node/control/health/reachability.h"
#include "node/control/health/tolerance.h"
#include "node/control/state.h"

size_t shard_acknowledging_min(const struct cluster_map *map,
                               const struct cluster_shard *shard,
                               size_t count)
{
    const enum cluster_level floor = cluster_shard_is_leaderless(map, shard)
                                         ? cluster_map_keyspace(map, shard->keyspace)->floor
                                         : CLUSTER_LEVEL_QUORUM;
    if (floor == CLUSTER_LEVEL_ALL) {
        return count;
    }
    return floor == CLUSTER_LEVEL_QUORUM ? count / 2 + 1 : 1;
}

/* Whether the replica may have lost writes that it acknowledged. */
static bool may_lack_copy(const struct replica_health *health)
{
    const enum replica_state state = health->state;
    return state == REPLICA_DOWN || (state == REPLICA_WAITING && !health->lacks_only_leader) ||
           state == REPLICA_TRANSFER || state == REPLICA_SNAPSHOT || state == REPLICA_INSTALLING;
}

enum zone_loss zone_loss_judge(const struct cluster_map *map,
                               const struct cluster_shard *shard,
                               const struct cluster_members *members,
                               const struct replica_health *healths,
                               const struct cluster_name *zone)
{
    size_t inside = 0;
    size_t current = 0; /* This and the next two count replicas outside the zone. */
    size_t without_copy = 0;
    size_t behind_or_down = 0;
    for (size_t i = 0; i < members->count; i++) {
        if (zone_has_node(map, members->nodes[i], zone)) {
            inside++;
            continue;
        }
        const enum replica_state state = healths[i].state;
        current += state == REPLICA_CURRENT;
        without_copy += may_lack_copy(&healths[i]);
        behind_or_down += state != REPLICA_CURRENT && state != REPLICA_UNREPORTED;
    }
    const bool is_present = members == &shard->replicas;
    /* Without the rule, one replica that is behind or down may have lost its vote to free space. */
    const bool may_lack_voter = is_present && behind_or_down > 0 && !shard->spans_zones &&
                                shard->group != CLUSTER_GROUP_ROOT &&
                                !cluster_shard_is_leaderless(map, shard);
    const size_t needed =
        shard_acknowledging_min(map, shard, members->count - (size_t)may_lack_voter);
    if (inside >= needed || (is_present && current == 0 && inside + without_copy >= needed)) {
        return ZONE_LOSS_LOSES_WRITES;
    }
    return is_present && current < shard_replicas_needed(map, shard) ? ZONE_LOSS_STOPS_WRITES
                                                                     : ZONE_LOSS_NOTHING;
}

static void raise_loss(uint8_t *known, enum zone_loss loss)
{
    *known = loss > *known ? (uint8_t)loss : *known;
}

static void add_members(const struct control *control,
                        const struct cluster_shard *shard,
                        const struct cluster_members *members,
                        struct zone_forecasts *forecasts)
{
    const struct cluster_map *map = node_map(control->ctx);
    const struct cluster_keyspace *keyspace = cluster_map_keyspace(map, shard->keyspace);
    struct replica_health healths[CLUSTER_REPLICAS_MAX] = {{0}};
    for (size_t i = 0; i < members->count; i++) {
        healths[i] = node_replica_health(control, shard, members->nodes[i]);
    }
    for (size_t i = 0; i < members->count; i++) {
        const struct cluster_name *zone = &cluster_map_node(map, members->nodes[i])->zone;
        const size_t at = zone_sizes_find(&forecasts->zones, zone);
        if (at < forecasts->zones.count) {
            struct zone_forecast *forecast = &forecasts->of_zone[at];
            const enum zone_loss loss = zone_loss_judge(map, shard, members, healths, zone);
            raise_loss(&forecast->worst, loss);
            forecast->is_missed |=
                loss != ZONE_LOSS_NOTHING && !cluster_shard_is_leaderless(map, shard);
            raise_loss(keyspace != NULL ? &forecast->of_keyspace[keyspace - map->keyspaces]
                                        : &forecast->of_map,
                       loss);
        }
    }
}

void node_zone_forecasts(const struct control *control, struct zone_forecasts *out)
{
    const struct cluster_map *map = node_map(control->ctx);
    *out = (struct zone_forecasts){0};
    if (map == NULL) {
        return;
    }
    zone_sizes_count(map, NULL, &out->zones);
    for (size_t i = 0; i <= map->shard_count && out->zones.count > 0; i++) {
        const struct cluster_shard *shard = i == 0 ? &map->root : &map->shards[i - 1];
        if (!shard_is_in_use(map, shard)) {
            continue;
        }
        add_members(control, shard, &shard->replicas, out);
        /* The target may be in force before the map says so. */
        if (cluster_shard_is_moving(shard)) {
            add_members(control, shard, &shard->target, out);
        }
    }
    for (size_t i = 0; i < map->node_count; i++) {
        const size_t at = zone_sizes_find(&out->zones, &map->nodes[i].zone);
        if (at < out->zones.count && node_is_up(control, map->nodes[i].id)) {
            out->of_zone[at].is_missed = false;
        }
    }
}

/* Returns a node that is down, and whose zone needs it for that many replicas; or NULL. */
static const struct cluster_node *find_missed_node(const struct control *control, size_t replicas)
{
    const struct cluster_map *map = node_map(control->ctx);
    bool is_up[CLUSTER_NODES_MAX] = {false};
    for (size_t i = 0; i < map->node_count; i++) {
        is_up[i] = cluster_node_stays(&map->nodes[i]) && node_is_up(control, map->nodes[i].id);
    }
    struct zone_sizes up;
    zone_sizes_count(map, is_up, &up);
    for (size_t i = 0; i < map->node_count && !zone_sizes_fit(&up, replicas); i++) {
        const struct cluster_node *node = &map->nodes[i];
        const size_t at = zone_sizes_find(&up, &node->zone);
        if (!is_up[i] && cluster_node_stays(node) && node->zone.text[0] != '\0' &&
            (at == up.count || up.processes[at] < replicas / 2)) {
            return node;
        }
    }
    return NULL;
}

void node_span_zones_wait(const struct control *control,
                          const struct cluster_keyspace *keyspace,
                          char out[SPAN_ZONES_WAIT_SIZE])
{
    const struct cluster_map *map = node_map(control->ctx);
    const struct cluster_node *missed = find_missed_node(control, keyspace->replication);
    struct text text = text_of(out, SPAN_ZONES_WAIT_SIZE);
    struct zone_sizes staying;
    zone_sizes_count_staying(map, &staying);
    if (!zone_sizes_fit(&staying, keyspace->replication)) {
        text_word(&text, "more nodes: ");
        zones_print_need(&text, keyspace->replication);
    } else if (missed != NULL) {
        text_word(&text, "node ");
        text_number(&text, missed->id);
        text_word(&text, ", or a replacement in zone ");
        text_word(&text, missed->zone.text);
    } else if (!zones_rule_is_in_force(map, keyspace)) {
        text_word(&text, "replicas to move and catch up");
    }
}
