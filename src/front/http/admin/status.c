/* The JSON of /status: the cluster as this node sees it. */
#include "base/min_max.h"
#include "front/http/admin/cluster.h"
#include "front/http/admin/split_brain.h"
#include "front/http/admin/upgrade.h"
#include "front/http/admin/verdict.h"
#include "front/http/answer.h"
#include "front/http/console/profile.h"
#include "front/stats/eviction_report.h"
#include "front/stats/hit_report.h"
#include "front/stats/lagging_replicas.h"
#include "front/stats/zone_report.h"
#include "node/background/preload.h"
#include "node/control/health/availability.h"
#include "node/control/health/move_progress.h"
#include "node/control/map/events.h"
#include "node/control/membership/set_aside.h"
#include "node/control/rebalance/resharding.h"
#include "node/leaderless/inspect/replica_status.h"
#include "node/leaderless/storage/conflicts.h"

#include <stdio.h>

/* --- Nodes ------------------------------------------------------------------------------------ */

static json_t *make_set_aside(const struct control *control)
{
    json_t *list = json_array();
    for (size_t i = 0; node_set_aside_at(control, i) != NULL; i++) {
        const struct set_aside *notice = node_set_aside_at(control, i);
        http_json_append(list, json_pack("{s:o,s:I,s:o,s:b}", "address",
                                         http_json_of_bytes(cluster_address_bytes(&notice->holder)),
                                         "directories", (json_int_t)notice->count, "newest",
                                         http_json_of_bytes(bytes_of_text(notice->path)),
                                         "redundant", notice->is_redundant));
    }
    return list;
}

/* Returns a node's addresses by listener name; "peer" is the address for other nodes. */
static json_t *make_addresses(const struct front *front, node_id id, const char *peer_address)
{
    json_t *json = json_pack("{s:s}", "peer", peer_address);
    struct client_address addresses[LISTENERS_MAX];
    const size_t count = node_client_addresses(front->node->control, id, addresses);
    for (size_t i = 0; i < count; i++) {
        char text[CLIENT_HOST_SIZE + 8];
        const bool is_v6 = strchr(addresses[i].host, ':') != NULL;
        (void)snprintf(text, sizeof text, "%s%s%s:%u", is_v6 ? "[" : "", addresses[i].host,
                       is_v6 ? "]" : "", (unsigned)addresses[i].port);
        http_json_set(json, addresses[i].name, json_string(text));
    }
    return json;
}

/* A reachable member in the normal state is shown as "up". */
static const char *state_text(const struct overview *overview, const struct cluster_node *node)
{
    if (!node_is_up(overview->front->node->control, node->id)) {
        return "unreachable";
    }
    return node->state == CLUSTER_NODE_NORMAL ? "up" : cluster_node_state_text(node->state);
}

static json_t *make_node(const struct overview *overview, node_id id, const char *address)
{
    char text[48];
    json_t *json = json_object();
    (void)snprintf(text, sizeof text, "%016llx-%u", (unsigned long long)overview->status.cluster_id,
                   id);
    http_json_set_count(json, "number", id);
    http_json_set(json, "id", json_string(text));
    http_json_set(json, "addresses", make_addresses(overview->front, id, address));
    return json;
}

static json_t *make_member(const struct overview *overview, size_t at)
{
    const struct cluster_node *node = &overview->map->nodes[at];
    json_t *json = make_node(overview, node->id, node->peer.text);
    http_json_set(json, "state", json_string(state_text(overview, node)));
    http_json_set(json, "member", json_string(cluster_node_state_text(node->state)));
    const struct cluster_node *first = cluster_map_node_by_nonce(overview->map, node->first_cell);
    if (first != NULL) {
        http_json_set_count(json, "first_cell", first->id);
    }
    if (node->zone.text[0] != '\0') {
        http_json_set(json, "zone", json_string(node->zone.text));
    }
    if (node->evicts_leaders) {
        http_json_set(json, "evicted", json_true());
    }
    if (overview->is_disk_full[at]) {
        http_json_set(json, "disk_full", json_true());
    }
    http_json_set(json, "leads", overview->led[at]);
    http_json_set(json, "lag",
                  overview->has_lag[at] ? http_json_of_count(overview->lags[at]) : json_null());
    return json;
}

/* Describes a node of the founding list while the cluster forms: it is "up" if connected. */
static json_t *make_listed(const struct overview *overview, const struct node_peer_status *peer)
{
    const bool is_up = peer->connected || peer->id == overview->status.self;
    json_t *json = make_node(overview, peer->id, peer->address);
    http_json_set(json, "state", json_string(is_up ? "up" : "unreachable"));
    http_json_set(json, "member", json_null());
    http_json_set(json, "leads", json_array());
    http_json_set(json, "lag", json_null());
    return json;
}

static json_t *make_nodes(const struct overview *overview)
{
    json_t *nodes = json_array();
    const struct cluster_map *map = overview->map;
    for (size_t i = 0; map != NULL && i < map->node_count; i++) {
        http_json_append(nodes, make_member(overview, i));
    }
    for (size_t i = 0; map == NULL && i < overview->status.peer_count; i++) {
        http_json_append(nodes, make_listed(overview, &overview->status.peers[i]));
    }
    return nodes;
}

static json_t *make_broken_links(const struct control *control)
{
    const struct broken_link *links = NULL;
    const size_t count = node_broken_links(control, &links);
    json_t *all = json_array();
    for (size_t i = 0; i < count; i++) {
        http_json_append(all, json_pack("{s:I,s:I}", "from", (json_int_t)links[i].from, "to",
                                        (json_int_t)links[i].to));
    }
    return all;
}

/* --- Keyspaces and shards --------------------------------------------------------------------- */

static json_t *make_keyspaces(const struct overview *overview)
{
    json_t *keyspaces = json_array();
    const struct cluster_map *map = overview->map;
    for (size_t i = 0; map != NULL && i < map->keyspace_count; i++) {
        if (map->keyspaces[i].succeeds == KEYSPACE_NONE) {
            const struct node *node = overview->front->node;
            json_t *json = http_keyspace_json(node->control, map, &map->keyspaces[i]);
            if (overview_keyspace_is_full(overview, &map->keyspaces[i])) {
                http_json_set(json, "full", json_true());
            }
            http_json_append(keyspaces, json);
        }
    }
    return keyspaces;
}

static json_t *make_shard(const struct overview *overview,
                          const struct cluster_shard *shard,
                          const struct node_group_status *here)
{
    const struct cluster_keyspace *keyspace = cluster_map_keyspace(overview->map, shard->keyspace);
    const node_id leader = node_group_leader(overview->front->node->control, shard->group);
    json_t *json = json_object();
    http_json_set_count(json, "id", shard->group);
    http_json_set(json, "keyspace",
                  keyspace != NULL ? http_json_of_bytes(cluster_name_bytes(&keyspace->name))
                                   : json_null());
    http_json_set(json, "leader", http_json_of_node(leader));
    if (keyspace != NULL && keyspace->leader_zone.text[0] != '\0') {
        const struct cluster_node *node = cluster_map_node(overview->map, leader);
        http_json_set(
            json, "in_leader_zone",
            json_boolean(node != NULL && strcmp(node->zone.text, keyspace->leader_zone.text) == 0));
    }
    if (shard->pinned_leader != NODE_NONE) {
        http_json_set_count(json, "pinned", shard->pinned_leader);
    }
    http_json_set(json, "replicas", http_json_of_members(&shard->replicas));
    http_json_set(json, "available",
                  json_boolean(shard_is_available(overview->front->node->control, shard)));
    http_json_set(json, "term", http_json_of_known(here->term, here->term > 0));
    http_json_set(json, "commit", http_json_of_known(here->commit_index, here->term > 0));
    http_json_set(json, "applied", http_json_of_known(here->applied_index, here->term > 0));
    return json;
}

/* Merges the map's shards with the local groups; both are sorted by id. */
static json_t *make_shards(const struct overview *overview, json_t **out_root)
{
    json_t *shards = json_array();
    const struct cluster_map *map = overview->map;
    const struct groups *groups = overview->front->node->groups;
    size_t place = 0;
    *out_root = json_null();
    for (size_t i = 0; map != NULL && i <= map->shard_count; i++) {
        const struct cluster_shard *shard = i == 0 ? &map->root : &map->shards[i - 1];
        struct node_group_status here = {0};
        while (place < node_group_count(groups)) {
            node_group_status(groups, place, &here);
            if (here.group >= shard->group) {
                break;
            }
            place++;
        }
        if (here.group != shard->group) {
            here = (struct node_group_status){0};
        }
        const struct cluster_keyspace *of = cluster_map_keyspace(map, shard->keyspace);
        if (of != NULL && of->succeeds != KEYSPACE_NONE) {
            continue; /* Skip a reshard's future shards. */
        }
        json_t *json = make_shard(overview, shard, &here);
        if (i == 0) {
            *out_root = json;
        } else {
            http_json_append(shards, json);
        }
    }
    return shards;
}

/* A timestamp is printed as a string, because it does not fit a double. */
static json_t *make_stamp(hlc_time time)
{
    return json_sprintf("%llu", (unsigned long long)time);
}

static json_t *make_vector(const struct leaderless_status *status)
{
    json_t *applied = json_object();
    json_t *last_write = json_object();
    for (size_t i = 0; i < status->applied.count; i++) {
        char origin[16];
        (void)snprintf(origin, sizeof origin, "%u", status->applied.entries[i].origin);
        http_json_set(applied, origin, make_stamp(status->applied.entries[i].hlc));
        http_json_set(last_write, origin, make_stamp(status->last_writes[i]));
    }
    return json_pack("{sososo}", "floor", make_stamp(status->applied.floor), "applied", applied,
                     "last_write", last_write);
}

/* Returns the version vector of each complete leaderless replica, by shard. */
static json_t *make_vectors(const struct leaderless_shards *leaderless, size_t count)
{
    json_t *vectors = json_object();
    for (size_t i = 0; i < count; i++) {
        struct leaderless_status status;
        char shard[16];
        node_leaderless_status(leaderless, i, &status);
        (void)snprintf(shard, sizeof shard, "%u", status.group);
        if (status.is_whole) {
            http_json_set(vectors, shard, make_vector(&status));
        }
    }
    return vectors;
}

/* Returns the state of the leaderless shards, including which nodes still lack writes made here. */
static json_t *make_copies(const struct leaderless_shards *leaderless)
{
    struct leaderless_summary summary;
    node_leaderless_summary(leaderless, &summary);
    if (summary.count == 0) {
        return json_null();
    }
    json_t *backlog = json_array();
    for (size_t i = 0; i < summary.peer_count; i++) {
        const struct leaderless_backlog *peer = &summary.peers[i];
        json_t *json = json_object();
        http_json_set_count(json, "node", peer->node);
        http_json_set_count(json, "writes", peer->operations);
        http_json_set_count(json, "bytes", peer->bytes);
        http_json_set_count(json, "age_ms", peer->age_ms);
        http_json_append(backlog, json);
    }
    json_t *json = json_object();
    http_json_set_count(json, "shards", summary.count);
    http_json_set(json, "backlog", backlog);
    http_json_set_count(json, "conflicts", node_conflict_total(leaderless));
    http_json_set_count(json, "forgettable", summary.forgettable);
    http_json_set_count(json, "comparisons", summary.comparisons);
    http_json_set_count(json, "repairs", summary.repairs);
    http_json_set_count(json, "differing", summary.differing);
    http_json_set(json, "waits_for", http_json_of_node(summary.waits_for));
    http_json_set(json, "vectors", make_vectors(leaderless, summary.count));
    return json;
}

/* --- The page --------------------------------------------------------------------------------- */

static json_t *make_listener(const struct front_listener *listener)
{
    json_t *json = json_object();
    http_json_set(json, "name", json_string(listener->name));
    http_json_set_count(json, "port", listener->port);
    http_json_set(json, "moved", json_string(moved_rule_text(listener->moved)));
    http_json_set_count(json, "requests", listener->requests);
    http_json_set_count(json, "forwarded", listener->forwarded);
    http_json_set_count(json, "moved_answers", listener->moved_answers);
    return json;
}

/* Returns the progress of replica moves; JSON null if there are none. */
static json_t *make_moves(const struct overview *overview)
{
    const struct control *control = overview->front->node->control;
    const struct node_moves moves = node_moves(control);
    struct node_move_status status;
    if (moves.since_ms == 0) {
        return json_null();
    }
    node_move_status(control, &status);
    /* A replica counts as misplaced until its move has ended. */
    const size_t waiting = max_u64(minus_u64(status.misplaced, status.moving), status.planned);
    const size_t left = status.moving + waiting;
    json_t *json = json_object();
    http_json_set_count(json, "done", moves.done);
    http_json_set_count(json, "left", left);
    const struct moved_bytes bytes = node_moved_bytes(control);
    const uint64_t bytes_left = bytes.left + waiting * bytes.mean_size;
    const uint64_t rate = bytes.rate;
    http_json_set_count(json, "bytes_done", bytes.copied);
    http_json_set_count(json, "bytes_left", bytes_left);
    http_json_set(json, "bytes_per_second", http_json_of_known(rate, rate > 0));
    http_json_set_count(json, "seconds", moves.since_ms / 1000);
    /* Without a majority the moves may never end. */
    http_json_set(
        json, "seconds_left",
        http_json_of_known(rate > 0 ? bytes_left / rate : 0, rate > 0 && overview->spare >= 0));
    return json;
}

/* Returns what this node has migrated in reshards since its start, and how long keys were paused
 * for that. */
static json_t *make_handed_over(const struct control *control)
{
    const struct resharding_stats *stats = node_resharding_stats(control);
    json_t *pauses = json_array();
    for (size_t i = 0; i < RESHARDING_PAUSES; i++) {
        json_t *pause = json_object();
        const uint32_t ms = resharding_pause_ms(i);
        http_json_set(pause, "up_to_ms", http_json_of_known(ms, ms > 0));
        http_json_set_count(pause, "count", stats->pauses[i]);
        http_json_append(pauses, pause);
    }
    json_t *json = json_object();
    http_json_set_count(json, "bytes", stats->bytes);
    http_json_set_count(json, "pieces", stats->pieces);
    http_json_set_count(json, "longest_pause_ms", stats->pause_max_ms);
    http_json_set(json, "pauses", pauses);
    return json;
}

/* How much of this node's data is in its memory. */
static json_t *make_memory(const struct overview *overview)
{
    const struct preload_status status = preload_status(overview->front->node->ctx);
    const struct residency *residency = &status.residency;
    json_t *json = json_object();
    http_json_set(json, "data_percent",
                  http_json_of_known(residency_percent(residency), residency->is_known));
    http_json_set_count(json, "cache_max_bytes", residency->memory_max);
    http_json_set(json, "cache_needed_bytes",
                  http_json_of_known(residency->memory_needed, residency->is_known));
    http_json_set(json, "loading", json_boolean(status.is_loading));
    http_json_set(json, "over_maxmemory", json_boolean(overview->is_over_maxmemory));
    return json;
}

json_t *http_status_json(const struct front *front)
{
    struct overview overview;
    overview_init(&overview, front);
    json_t *listeners = json_array();
    for (size_t i = 0; i < front->listener_count; i++) {
        http_json_append(listeners, make_listener(&front->listeners[i]));
    }
    json_t *map_group = NULL;
    json_t *shards = make_shards(&overview, &map_group);
    const uint64_t version = overview.map != NULL ? overview.map->version : 0;
    json_t *root = json_object();
    verdict_add_json(root, &overview);
    http_json_set(root, "nodes", make_nodes(&overview));
    http_json_set(root, "broken_links", make_broken_links(front->node->control));
    http_json_set(root, "keyspaces", make_keyspaces(&overview));
    eviction_report_add_json(root, front);
    http_json_set(root, "keyspace_reads", hit_report_json(front->node));
    http_json_set(root, "shards", shards);
    console_profile_add_status(root, front);
    http_json_set_count(root, "map_version", version);
    http_json_set(root, "map_group", map_group);
    http_json_set(root, "may_fail", json_integer(overview.tolerance.may_fail));
    zone_report_add_json(root, front->node);
    http_json_set(root, "refills", lagging_replicas_json(front->node));
    http_json_set(root, "moves", make_moves(&overview));
    http_json_set(root, "leaderless", make_copies(front->node->leaderless));
    http_json_set(root, "handed_over", make_handed_over(front->node->control));
    http_json_set(root, "memory", make_memory(&overview));
    http_json_set(root, "listeners", listeners);
    http_json_set_count(root, "self", overview.status.self);
    http_json_set(root, "version", json_string(QUORATE_VERSION));
    http_json_set(root, "upgrade", http_upgrade_json(front->node));
    http_json_set(root, "waiting_for", json_string(overview.status.waiting_for));
    http_split_brain_add(root, front);
    http_json_set(root, "set_aside", make_set_aside(front->node->control));
    return root;
}
