/* The simulated operator's commands for a cluster in the zones a and b, to which a node of zone c
 * is sometimes added. Its Raft keyspaces mostly have --span-zones. */
#include "core/cluster/zones.h"
#include "sim/operator/session.h"

static size_t count_staying(const struct zone_sizes *sizes, char zone)
{
    const struct cluster_name name = {.text = {zone}};
    const size_t at = zone_sizes_find(sizes, &name);
    return at < sizes->count ? sizes->processes[at] : 0;
}

static char draw_any_zone(struct prng *prng)
{
    return "aabbc"[prng_below(prng, 5)];
}

char zone_for_new_machine(struct session *session, node_id old)
{
    const struct cluster_map *map = session->fleet.map;
    const struct cluster_node *replaced = cluster_map_node(map, old);
    if (!session->is_repairing && prng_chance(&session->fleet.prng, 1, 4)) {
        return draw_any_zone(&session->fleet.prng);
    }
    if (replaced != NULL) {
        return replaced->zone.text[0];
    }
    struct zone_sizes sizes;
    zone_sizes_count_staying(map, &sizes);
    const struct cluster_keyspace *cramped = zone_find_cramped_keyspace(map);
    if (cramped != NULL && cramped->replication % 2 == 1 && count_staying(&sizes, 'c') == 0) {
        return 'c';
    }
    return count_staying(&sizes, 'b') < count_staying(&sizes, 'a') ? 'b' : 'a';
}

const struct cluster_keyspace *zone_find_cramped_keyspace(const struct cluster_map *map)
{
    struct zone_sizes sizes;
    zone_sizes_count_staying(map, &sizes);
    for (size_t i = 0; i < map->keyspace_count; i++) {
        const struct cluster_keyspace *keyspace = &map->keyspaces[i];
        if (keyspace->must_span_zones && !zone_sizes_fit(&sizes, keyspace->replication)) {
            return keyspace;
        }
    }
    return NULL;
}

void zone_alter_rule(struct session *session, bool is_required, uint8_t replication)
{
    struct fleet *fleet = &session->fleet;
    const node_id via = fleet_draw_reachable(fleet);
    if (via == NODE_NONE) {
        return;
    }
    const struct cluster_map *map = node_map(testnet_node(&fleet->testnet, via)->ctx);
    const struct cluster_keyspace *keyspace =
        &map->keyspaces[prng_below(&fleet->prng, map->keyspace_count)];
    keyspace = keyspace->engine == CLUSTER_ENGINE_RAFT ? keyspace : &map->keyspaces[0];
    struct cluster_command command = {
        .kind = CLUSTER_COMMAND_ALTER, .made_for = keyspace->changed, .keyspace = *keyspace};
    command.keyspace.must_span_zones = is_required;
    command.keyspace.replication = replication;
    command.keyspace.replication_goal = 0;
    fleet_trace(fleet, "operator: alter %s --rf %u --span-zones=%d", keyspace->name.text,
                replication, is_required);
    (void)command_send(session, via, &command);
}

static void change_zone(struct session *session)
{
    struct fleet *fleet = &session->fleet;
    const node_id place = fleet_draw_reachable(fleet);
    if (place != NODE_NONE) {
        fleet_stop(fleet, place);
        fleet->machines[place].zone = draw_any_zone(&fleet->prng);
        fleet_trace(fleet, "operator: machine %u restarts in zone %c", place,
                    fleet->machines[place].zone);
        fleet_start(fleet, place);
    }
}

/* Loses a zone for good, and runs `recover` on the others. If they have all their disks, a keyspace
 * whose rule was in force keeps every acknowledged key. */
static void lose_zone(struct session *session)
{
    struct fleet *fleet = &session->fleet;
    const struct cluster_map *map = fleet->map;
    const char zone = prng_chance(&fleet->prng, 1, 2) ? 'a' : 'b';
    bool is_rest_whole = true;
    for (size_t i = 0; i < map->node_count; i++) {
        const node_id place = fleet_place_of(fleet, map->nodes[i].id);
        is_rest_whole = is_rest_whole && (map->nodes[i].zone.text[0] == zone || place != NODE_NONE);
    }
    bool is_safe[PROBE_KEYS_MAX] = {false};
    for (size_t i = 0; i < session->key_count; i++) {
        const struct cluster_keyspace *keyspace =
            cluster_map_keyspace(map, session->keys[i].keyspace);
        is_safe[i] = is_rest_whole && !session->keys[i].may_be_lost && keyspace != NULL &&
                     zones_rule_is_in_force(map, keyspace);
    }
    fleet_trace(fleet, "zone %c is lost", zone);
    for (size_t i = 0; i < map->node_count; i++) {
        if (map->nodes[i].zone.text[0] == zone) {
            (void)failures_lose_disk(session, fleet_address_of(fleet, &map->nodes[i]));
        }
    }
    command_recover(session, NODE_NONE);
    for (size_t i = 0; i < session->key_count; i++) {
        session->keys[i].may_be_lost &= !is_safe[i];
    }
}

void zone_issue_command(struct session *session)
{
    static const uint8_t REPLICATIONS[] = {2, 3, 4, 4, 4, 4, 5, 6};
    struct prng *prng = &session->fleet.prng;
    const uint64_t kind = prng_below(prng, 8);
    if (kind == 0) {
        lose_zone(session);
    } else if (kind < 4) {
        change_zone(session);
    } else {
        const bool is_required = prng_chance(prng, 5, 6);
        zone_alter_rule(session, is_required, REPLICATIONS[prng_below(prng, sizeof REPLICATIONS)]);
    }
}
