/* Prints the JSON of GET /v1/cluster (the cluster map, and what this node knows beyond it) and of
 * /v1/cluster/events. */
#include "front/http/admin/cluster.h"
#include "front/http/answer.h"
#include "front/stats/eviction_report.h"
#include "node/control/map/events.h"
#include "node/groups/disk_space.h"
#include "node/links/peers.h"
#include "node/router/map/map_change.h"

#include <stdio.h>

static json_t *make_text(const struct cluster_name *name)
{
    return http_json_of_bytes(cluster_name_bytes(name));
}

/* The numbers of replicas and leaderships, by the node's index in the map. */
struct tally {
    size_t replicas[CLUSTER_NODES_MAX];
    size_t leads[CLUSTER_NODES_MAX];
};

static void count_shard(struct tally *tally,
                        const struct cluster_map *map,
                        const struct cluster_shard *shard,
                        node_id leader)
{
    for (size_t i = 0; i < shard->replicas.count; i++) {
        const struct cluster_node *node = cluster_map_node(map, shard->replicas.nodes[i]);
        if (node != NULL) {
            tally->replicas[node - map->nodes]++;
        }
    }
    const struct cluster_node *node = cluster_map_node(map, leader);
    if (node != NULL) {
        tally->leads[node - map->nodes]++;
    }
}

static json_t *make_listeners(const struct cluster_node *node)
{
    json_t *json = json_array();
    for (size_t i = 0; i < node->listener_count; i++) {
        const struct cluster_listener *listener = &node->listeners[i];
        json_t *one = json_object();
        http_json_set(one, "name", make_text(&listener->name));
        http_json_set(one, "kind",
                      json_string(listener->kind == CLUSTER_LISTENER_HTTP ? "http" : "resp"));
        http_json_set(one, "address",
                      http_json_of_bytes(cluster_address_bytes(&listener->advertised)));
        http_json_append(json, one);
    }
    return json;
}

static json_t *make_node(const struct node *self,
                         const struct cluster_map *map,
                         size_t at,
                         const struct tally *tally)
{
    const struct cluster_node *node = &map->nodes[at];
    json_t *json = json_object();
    http_json_set_count(json, "number", node->id);
    http_json_set(json, "state", json_string(cluster_node_state_text(node->state)));
    http_json_set(json, "alive", json_boolean(node_is_up(self->control, node->id)));
    http_json_set(json, "address", http_json_of_bytes(cluster_address_bytes(&node->peer)));
    http_json_set(json, "zone", make_text(&node->zone));
    const struct cluster_node *first = cluster_map_node_by_nonce(map, node->first_cell);
    if (first != NULL) {
        http_json_set_count(json, "first_cell", first->id);
    }
    if (node->evicts_leaders) {
        http_json_set(json, "evicted", json_true());
    }
    http_json_set(json, "listeners", make_listeners(node));
    http_json_set(json, "replaces", http_json_of_node(node->replaces));
    http_json_set_count(json, "replicas", tally->replicas[at]);
    http_json_set_count(json, "leads", tally->leads[at]);
    http_json_set_count(json, "load", cluster_map_node_load(map, node->id));
    return json;
}

/* How long a reshard has taken, and, when some of it is done, how long it will at that rate. */
static void set_time(json_t *json, uint64_t took_ms, uint64_t done, uint64_t left)
{
    http_json_set_count(json, "seconds", (size_t)(took_ms / 1000));
    http_json_set(json, "seconds_left",
                  done > 0 ? http_json_of_count((size_t)(took_ms * left / done / 1000))
                           : json_null());
}

static void set_prefixes(json_t *json, const struct prefix_rules *rules)
{
    if (rules->size == 0) {
        return;
    }
    json_t *list = json_array();
    struct bytes prefix;
    for (size_t at = 0; prefix_rules_next(rules, &at, &prefix);) {
        http_json_append(list, json_stringn((const char *)prefix.data, prefix.size));
    }
    http_json_set(json, "prefixes", list);
}

/* Returns the progress of a reshard according to the map; JSON null if there is none. */
static json_t *make_reshard(const struct control *control,
                            const struct cluster_map *map,
                            const struct cluster_keyspace *keyspace)
{
    if (keyspace->next_count == 0) {
        return json_null();
    }
    json_t *json = json_object();
    http_json_set_count(json, "id", keyspace->reshard);
    http_json_set_count(json, "shards", keyspace->next_count);
    http_json_set(json, "begun", json_boolean(cluster_reshard_has_begun(map, keyspace)));
    set_prefixes(json, &keyspace->next_prefixes);
    const uint32_t percent = cluster_reshard_percent(map, keyspace);
    http_json_set_count(json, "percent", percent);
    set_time(json, node_reshard_ms(control, keyspace->id), percent, 100 - percent);
    return json;
}

static void set_replication(json_t *json,
                            const struct cluster_map *map,
                            const struct cluster_keyspace *keyspace)
{
    if (keyspace->replication > CLUSTER_REPLICAS_MAX) {
        http_json_set(json, "rf",
                      json_string(keyspace->replication == CLUSTER_RF_ALL ? "all" : "given"));
        return;
    }
    http_json_set_count(json, "rf", keyspace->replication);
    if (map->cluster_version >= CLUSTER_VERSION_8) {
        http_json_set_count(json, "rf_wanted", replication_wanted(keyspace));
    }
}

static void set_quota(json_t *json, const struct cluster_keyspace *keyspace)
{
    if (keyspace->quota > 0) {
        http_json_set_count(json, "quota", keyspace->quota);
    }
    if (keyspace->eviction != EVICTION_NONE) {
        http_json_set(json, "eviction", json_string(eviction_policy_name(keyspace->eviction)));
    }
}

json_t *http_keyspace_json(const struct control *control,
                           const struct cluster_map *map,
                           const struct cluster_keyspace *keyspace)
{
    json_t *json = json_object();
    http_json_set_count(json, "id", keyspace->id);
    http_json_set(json, "name", make_text(&keyspace->name));
    http_json_set(json, "number",
                  http_json_of_known(keyspace->number, keyspace->number != CLUSTER_NUMBER_NONE));
    http_json_set(json, "engine", json_string(cluster_engine_text(keyspace->engine)));
    if (keyspace->engine == CLUSTER_ENGINE_LEADERLESS) {
        http_json_set(json, "conflicts",
                      json_string(keyspace->keeps_siblings ? "siblings" : "lww"));
    }
    set_replication(json, map, keyspace);
    http_json_set(json, "placement", json_string(cluster_placement_text(keyspace->placement)));
    http_json_set_count(json, "shards", keyspace->shard_count);
    http_json_set_count(json, "virtual_nodes", keyspace->virtual_nodes);
    http_json_set(json, "level", json_string(cluster_level_text(keyspace->level)));
    http_json_set(json, "floor", json_string(cluster_level_text(keyspace->floor)));
    http_json_set_count(json, "value_size_max", keyspace->value_size_max);
    http_json_set(json, "order", json_string(cluster_order_text(keyspace->order)));
    http_json_set(json, "cross_slot", json_boolean(keyspace->has_cross_slot));
    if (keyspace->is_provisional) {
        http_json_set(json, "provisional", json_true());
    }
    if (keyspace->import.state != IMPORT_NONE) {
        http_json_set(json, "import",
                      json_pack("{ss si sb sI}", "state", import_state_text(keyspace->import.state),
                                "database", keyspace->import.database, "all",
                                keyspace->import.is_all, "write_digest",
                                (json_int_t)keyspace->import.write_digest));
    }
    if (keyspace->refuses_cross_shard) {
        http_json_set(json, "cross_shard", json_string("refuse"));
    }
    if (keyspace->leader_zone.text[0] != '\0') {
        http_json_set(json, "leader_zone", json_string(keyspace->leader_zone.text));
    }
    if (keyspace->must_span_zones) {
        http_json_set(json, "span_zones", json_true());
    }
    http_json_set(json, "script_numbers",
                  json_string(keyspace->has_legacy_numbers ? "legacy" : "shortest"));
    if (keyspace->restore_id != 0) {
        http_json_set_count(json, "restore_id", keyspace->restore_id);
    }
    char unfinished[RESTORE_MARK_TEXT_SIZE];
    if (restore_mark_explain(map, keyspace, unfinished)) {
        http_json_set(json, "restoring", json_string(unfinished));
    }
    set_quota(json, keyspace);
    set_prefixes(json, &keyspace->prefixes);
    http_json_set(json, "reshard", make_reshard(control, map, keyspace));
    return json;
}

/* Returns the first key of a range, exactly as the client gave it if it is UTF-8. */
static json_t *make_split(const struct cluster_shard *shard)
{
    json_t *exact = json_stringn((const char *)shard->split.bytes, shard->split.size);
    return exact != NULL ? exact
                         : http_json_of_bytes(bytes_of(shard->split.bytes, shard->split.size));
}

/* `keyspace` is NULL for group 0. */
static json_t *make_shard(const struct cluster_shard *shard,
                          const struct cluster_keyspace *keyspace,
                          node_id leader)
{
    json_t *json = json_object();
    http_json_set_count(json, "id", shard->group);
    if (keyspace != NULL) {
        http_json_set(json, "keyspace", make_text(&keyspace->name));
        http_json_set_count(json, "index", shard->index);
    }
    if (keyspace != NULL && keyspace->placement == CLUSTER_PLACEMENT_RANGES) {
        http_json_set(json, "split", make_split(shard));
    }
    http_json_set_count(json, "epoch", shard->epoch);
    http_json_set(json, "replicas", http_json_of_members(&shard->replicas));
    http_json_set(json, "target", http_json_of_members(&shard->target));
    http_json_set(json, "leader", http_json_of_node(leader));
    if (shard->pinned_leader != NODE_NONE) {
        http_json_set_count(json, "pinned", shard->pinned_leader);
    }
    if (cluster_members_have(&shard->replicas, shard->master)) {
        http_json_set_count(json, "master", shard->master);
    }
    return json;
}

static json_t *make_shards(const struct front *front,
                           const struct cluster_map *map,
                           struct tally *tally)
{
    json_t *json = json_array();
    for (size_t i = 0; i < map->shard_count; i++) {
        const struct cluster_shard *shard = &map->shards[i];
        const node_id leader = node_group_leader(front->node->control, shard->group);
        const struct cluster_keyspace *keyspace = cluster_map_keyspace(map, shard->keyspace);
        if (keyspace->succeeds == KEYSPACE_NONE) { /* Skip a reshard's future shards. */
            http_json_append(json, make_shard(shard, keyspace, leader));
        }
        count_shard(tally, map, shard, leader);
    }
    return json;
}

/* Returns the newest version of the map that all nodes that are up are known to have. */
static uint64_t common_version(const struct node *node)
{
    uint64_t version = node_map(node->ctx)->version;
    for (size_t i = 0; i < links_peer_count(node->links); i++) {
        const struct peer *peer = links_peer_at(node->links, i);
        if (peer->connected && peer->map_version < version && node_is_up(node->control, peer->id)) {
            version = peer->map_version;
        }
    }
    return version;
}

json_t *http_cluster_json(const struct front *front)
{
    const struct cluster_map *map = node_map(front->node->ctx);
    struct tally tally = {0};
    json_t *shards = make_shards(front, map, &tally);
    json_t *nodes = json_array();
    for (size_t i = 0; i < map->node_count; i++) {
        http_json_append(nodes, make_node(front->node, map, i, &tally));
    }
    json_t *keyspaces = json_array();
    /* The backup tool starts over when `keyspaces` changes, so sizes and statistics
     * are kept outside it. */
    json_t *sizes = json_object();
    node_measure_keyspaces(front->node->groups);
    for (size_t i = 0; i < map->keyspace_count; i++) {
        if (map->keyspaces[i].succeeds == KEYSPACE_NONE) {
            json_t *json = http_keyspace_json(front->node->control, map, &map->keyspaces[i]);
            const uint64_t size = node_keyspace_size(front->node->groups, map->keyspaces[i].id);
            http_json_set_count(sizes, map->keyspaces[i].name.text, size);
            http_json_append(keyspaces, json);
        }
    }
    const node_id leader = node_group_leader(front->node->control, CLUSTER_GROUP_ROOT);
    char id[20];
    (void)snprintf(id, sizeof id, "%016llx", (unsigned long long)map->cluster_id);
    json_t *root = json_object();
    http_json_set(root, "cluster", json_string(id));
    http_json_set_count(root, "version", map->version);
    http_json_set_count(root, "common_version", common_version(front->node));
    http_json_set_count(root, "cluster_version", map->cluster_version);
    http_json_set_count(root, "self", node_self(front->node->ctx));
    http_json_set(root, "nodes", nodes);
    http_json_set(root, "keyspaces", keyspaces);
    http_json_set(root, "keyspace_sizes", sizes);
    eviction_report_add_json(root, front);
    http_json_set(root, "map_group", make_shard(&map->root, NULL, leader));
    http_json_set(root, "shards", shards);
    return root;
}

json_t *http_events_json(const struct front *front)
{
    json_t *events = json_array();
    for (size_t i = 0; i < node_event_count(front->node->control); i++) {
        const struct node_event *event = node_event_at(front->node->control, i);
        json_t *json = json_object();
        http_json_set(json, "unix_ms", json_integer((json_int_t)event->wall_ms));
        http_json_set(json, "version", json_integer((json_int_t)event->version));
        http_json_set(json, "text", json_string(event->text));
        http_json_append(events, json);
    }
    return json_pack("{s:o}", "events", events);
}
