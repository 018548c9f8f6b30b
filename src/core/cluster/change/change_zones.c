/* Enforces the rule of --span-zones (core/cluster/zones.h) in the commands that change the map. */
#include "base/err.h"
#include "core/cluster/change/change_private.h"
#include "core/cluster/processes.h"
#include "core/cluster/zones.h"

static void print_sizes(struct change *change, const struct zone_sizes *sizes)
{
    text_word(&change->text, sizes->count == 0 ? "no node with a --zone" : "");
    for (size_t i = 0; i < sizes->count; i++) {
        text_word(&change->text, i == 0 ? "" : ", ");
        text_number(&change->text, sizes->processes[i]);
        text_word(&change->text, " in ");
        text_word(&change->text, sizes->names[i]->text);
    }
}

/* Returns a number of replicas that fits the zones, or 0. It prefers those that survive the loss of
 * a node. */
static size_t find_possible_replication(const struct zone_sizes *sizes)
{
    static const uint8_t CHOICES[] = {3, 4, 2};
    for (size_t i = 0; i < sizeof CHOICES; i++) {
        if (zone_sizes_fit(sizes, CHOICES[i])) {
            return CHOICES[i];
        }
    }
    return 0;
}

static int refuse_layout(struct change *change, const struct zone_sizes *sizes)
{
    const uint8_t replication = change->command->keyspace.replication;
    const size_t possible = find_possible_replication(sizes);
    text_word(&change->text, "with --span-zones, ");
    if (replication > CLUSTER_REPLICAS_MAX) {
        text_word(&change->text, "a keyspace needs a fixed number of replicas");
    } else {
        zones_print_need(&change->text, replication);
    }
    if (possible > 2) {
        text_word(&change->text, ": ask for --rf ");
        text_number(&change->text, possible);
    } else {
        text_word(&change->text, ": start 2 nodes in each of two zones and ask for --rf 4");
        text_word(&change->text,
                  possible == 2 ? ", or for --rf 2, with which no node may fail" : "");
    }
    text_word(&change->text, ". The cluster has ");
    print_sizes(change, sizes);
    return Q_EINVAL;
}

int change_check_span_zones(struct change *change, keyspace_id self)
{
    const struct cluster_keyspace *asked = &change->command->keyspace;
    const struct cluster_keyspace *present = cluster_map_keyspace(change->map, self);
    if (!asked->must_span_zones) {
        return Q_OK;
    }
    if (change->map->cluster_version < CLUSTER_VERSION_7) {
        return change_refuse_on_old_map(change);
    }
    if (asked->engine != CLUSTER_ENGINE_RAFT) {
        return change_refuse(change, "a leaderless keyspace cannot have --span-zones, because its "
                                     "writes need no majority: use a raft keyspace");
    }
    struct zone_sizes sizes;
    zone_sizes_count_staying(change->map, &sizes);
    /* A keyspace that has lost a zone keeps the rule while its other settings change. */
    const bool is_suspended = present != NULL && zones_rule_is_suspended(change->map, present);
    const bool is_possible =
        is_suspended ? asked->replication >= 2 : zone_sizes_fit(&sizes, asked->replication);
    return is_possible && asked->replication <= CLUSTER_REPLICAS_MAX
               ? Q_OK
               : refuse_layout(change, &sizes);
}

int change_check_live_zones(struct change *change,
                            const struct cluster_keyspace *keyspace,
                            const bool *is_dead)
{
    bool may_take[CLUSTER_NODES_MAX] = {false};
    for (size_t i = 0; i < change->map->node_count; i++) {
        may_take[i] = change->map->nodes[i].state == CLUSTER_NODE_NORMAL && !is_dead[i];
    }
    struct zone_sizes sizes;
    zone_sizes_count(change->map, may_take, &sizes);
    if (!keyspace->must_span_zones || zone_sizes_fit(&sizes, keyspace->replication)) {
        return Q_OK;
    }
    text_word(&change->text, "too few nodes are alive for new shards with --span-zones: ");
    zones_print_need(&change->text, keyspace->replication);
    text_word(&change->text, ", and the cluster has ");
    print_sizes(change, &sizes);
    return Q_EINVAL;
}

int change_check_zones_left(struct change *change,
                            const struct cluster_node *node,
                            const struct cluster_node *heir,
                            const char *verb)
{
    const struct cluster_map *map = change->map;
    const bool takes_process = heir != NULL && node->first_cell == 0;
    bool stays[CLUSTER_NODES_MAX] = {false};
    bool has_heir = false;
    for (size_t i = 0; i < map->node_count; i++) {
        const struct cluster_node *other = &map->nodes[i];
        stays[i] = other != node && cluster_node_stays(other) &&
                   !(takes_process && other->first_cell == node->nonce);
        has_heir |=
            stays[i] && heir != NULL && cluster_node_process(other) == cluster_node_process(heir);
    }
    struct zone_sizes before;
    struct zone_sizes after;
    zone_sizes_count_staying(map, &before);
    zone_sizes_count(map, stays, &after);
    if (heir != NULL && !has_heir) {
        zone_sizes_add(&after, &heir->zone);
    }
    const struct cluster_keyspace *broken = zones_find_broken_keyspace(map, &before, &after);
    if (broken == NULL) {
        return Q_OK;
    }
    text_word(&change->text, "node ");
    text_number(&change->text, node->id);
    text_word(&change->text, " cannot be ");
    text_word(&change->text, verb);
    text_word(&change->text, ": ");
    change_print_keyspace(change, broken);
    text_word(&change->text, " has --span-zones, and its ");
    zones_print_need(&change->text, broken->replication);
    text_word(&change->text, "; start a new node with --zone ");
    return change_refuse(change, node->zone.text);
}

int change_check_new_zone(struct change *change, const struct cluster_node *node)
{
    const struct cluster_map *map = change->map;
    if (!zones_allow_change(map, node, &change->command->node.zone, &change->text)) {
        return Q_EINVAL;
    }
    /* The voters of a target that was given up may still be in force, and the map lacks them. */
    for (size_t i = 0; i <= map->shard_count; i++) {
        const struct cluster_shard *shard = i < map->shard_count ? &map->shards[i] : &map->root;
        if (shard->spans_zones && shard->abandoned.count > 0 &&
            cluster_shard_names(shard, node->id)) {
            text_word(&change->text, "with --span-zones, a change of zone waits for the move of "
                                     "group ");
            text_number(&change->text, shard->group);
            return Q_EINVAL;
        }
    }
    return Q_OK;
}

/* Makes the shard wait for a new PLACED report that it spans zones. Raising its version makes a
 * report stale that is already on its way. */
static void await_new_report(const struct cluster_map *map, struct cluster_shard *shard)
{
    shard->spans_zones = false;
    shard->changed = map->version;
}

void change_note_new_zone(struct cluster_map *map, node_id id)
{
    for (size_t i = 0; i <= map->shard_count; i++) {
        struct cluster_shard *shard = i < map->shard_count ? &map->shards[i] : &map->root;
        if (cluster_shard_names(shard, id) && zones_rule_is_required(map, shard)) {
            await_new_report(map, shard);
        }
    }
}

void change_note_span_zones(struct cluster_map *map, keyspace_id id)
{
    for (size_t i = 0; i < map->shard_count; i++) {
        if (map->shards[i].keyspace == id && map->shards[i].changed != map->version) {
            await_new_report(map, &map->shards[i]);
        }
    }
    if (!map->root.spans_zones || !zones_rule_is_required(map, &map->root)) {
        await_new_report(map, &map->root);
    }
}
