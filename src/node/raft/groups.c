/* Which groups there are, and which of them are here: what the cluster map says
 * (node/context/view), as this node lives by it.
 */
#include "node/raft/groups.h"

#include "base/check.h"
#include "base/err.h"
#include "base/mark.h"
#include "base/os/heap.h"
#include "node/context/context.h"
#include "node/links/peers.h"
#include "node/raft/changes.h"
#include "node/raft/checksum.h"
#include "node/raft/liveness.h"
#include "node/raft/private.h"
#include "node/raft/replica.h"

bool groups_wants_replica(const struct node *node, group_id group)
{
    const struct cluster_shard *shard = cluster_map_shard(node->view.map, group);
    return shard != NULL && (cluster_members_have(&shard->replicas, node->self) ||
                             cluster_members_have(&shard->target, node->self));
}

bool groups_keeps_replica(const struct node *node, group_id group)
{
    const struct cluster_shard *shard = cluster_map_shard(node->view.map, group);
    return groups_wants_replica(node, group) ||
           (shard != NULL && cluster_members_have(&shard->abandoned, node->self));
}

node_id groups_guess_leader(const struct node *node, group_id group, uint64_t salt)
{
    const struct cluster_shard *shard = cluster_map_shard(node->view.map, group);
    const size_t count = shard != NULL ? shard->replicas.count : 0;
    node_id best = NODE_NONE;
    int best_chance = 0;
    for (size_t i = 0; i < count; i++) {
        const node_id id = shard->replicas.nodes[(salt + i) % count];
        const struct peer *peer = node_peer(node, id);
        const int chance = peer != NULL ? 1 + peer->connected + peer_answers(node, peer) : 0;
        if (chance > best_chance) {
            best = id;
            best_chance = chance;
        }
    }
    return best;
}

/* ---- the table ---- */

void groups_init(struct node *node)
{
    node->groups = heap_alloc(sizeof *node->groups);
    list_init(&node->groups->streams);
    list_init(&node->groups->streams_wanted);
    list_init(&node->groups->checks_due);
    list_init(&node->groups->checksums);
    list_init(&node->groups->reports);
    list_init(&node->groups->fenced);
    list_init(&node->groups->dirty);
    list_init(&node->groups->saving);
    list_init(&node->groups->batches);
    list_init(&node->groups->kept_outcomes);
    liveness_init(node);
    list_init(&node->groups->change_memory.blocks);
    node->groups->change_memory.notifications = notifications_new();
    const size_t changes_max = node->options.changes_bytes_max;
    node->groups->change_memory.bytes_max = changes_max > 0 ? changes_max : CHANGES_BYTES_MAX;
}

void groups_deinit(struct node *node)
{
    Q_CHECK(node->groups->replica_count == 0);
    groups_free_routes(node);
    outcomes_expire(node, UINT64_MAX);
    timer_heap_deinit(&node->groups->timers);
    buf_deinit(&node->groups->replies);
    notifications_free(node->groups->change_memory.notifications);
    heap_free(node->groups->replicas);
    heap_free(node->groups->routes);
    heap_free(node->groups);
}

static void add_route(struct node *node, group_id group, bool is_leaderless)
{
    const size_t place = route_place(node, group);
    if (place < node->groups->route_count && node->groups->routes[place]->group == group) {
        return;
    }
    struct route *route = heap_alloc(sizeof *route);
    route->group = group;
    route->is_leaderless = is_leaderless;
    list_init(&route->parked);
    list_init(&route->forwarded);
    memmove(node->groups->routes + place + 1, node->groups->routes + place,
            (node->groups->route_count - place) * sizeof *node->groups->routes);
    node->groups->routes[place] = route;
    node->groups->route_count++;
}

void groups_add_routes(struct node *node)
{
    const struct cluster_map *map = node->view.map;
    const size_t room = node->groups->route_count + 1 + map->shard_count;
    node->groups->routes = heap_realloc(node->groups->routes, room * sizeof *node->groups->routes);
    node->groups->replicas =
        heap_realloc(node->groups->replicas, room * sizeof *node->groups->replicas);
    add_route(node, CLUSTER_GROUP_ROOT, false);
    for (size_t i = 0; i < map->shard_count; i++) {
        const struct cluster_keyspace *keyspace =
            cluster_map_keyspace(map, map->shards[i].keyspace);
        add_route(node, map->shards[i].group, keyspace->engine == CLUSTER_ENGINE_LEADERLESS);
    }
}

void groups_free_routes(struct node *node)
{
    for (size_t i = 0; i < node->groups->route_count; i++) {
        heap_free(node->groups->routes[i]);
    }
    node->groups->route_count = 0;
}

void groups_free_route(struct node *node, size_t place)
{
    heap_free(node->groups->routes[place]);
    node->groups->route_count--;
    memmove(node->groups->routes + place, node->groups->routes + place + 1,
            (node->groups->route_count - place) * sizeof *node->groups->routes);
}

size_t node_route_count(const struct node *node)
{
    return node->groups->route_count;
}

struct route *node_route_at(const struct node *node, size_t place)
{
    Q_CHECK(place < node->groups->route_count);
    return node->groups->routes[place];
}

size_t node_replica_count(const struct node *node)
{
    return node->groups->replica_count;
}

struct replica *node_replica_at(const struct node *node, size_t place)
{
    Q_CHECK(place < node->groups->replica_count);
    return node->groups->replicas[place];
}

size_t route_place(const struct node *node, group_id group)
{
    size_t low = 0;
    size_t high = node->groups->route_count;
    while (low < high) {
        const size_t middle = (low + high) / 2;
        if (node->groups->routes[middle]->group < group) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

struct route *node_route(const struct node *node, group_id group)
{
    /* A request asks some eight times. Until a group goes, its number is its place. */
    if (group < node->groups->route_count && node->groups->routes[group]->group == group) {
        return node->groups->routes[group];
    }
    const size_t place = route_place(node, group);
    const bool is_there =
        place < node->groups->route_count && node->groups->routes[place]->group == group;
    return is_there ? node->groups->routes[place] : NULL;
}

struct replica *node_replica(const struct node *node, group_id group)
{
    const struct route *route = node_route(node, group);
    return route != NULL ? route->replica : NULL;
}

struct copy *node_copy(const struct node *node, group_id group)
{
    const struct route *route = node_route(node, group);
    return route != NULL ? route->copy : NULL;
}

bool group_is_leaderless(const struct node *node, group_id group)
{
    const struct route *route = node_route(node, group);
    return route != NULL && route->is_leaderless;
}

void groups_add(struct node *node, struct replica *replica)
{
    struct route *route = node_route(node, replica->group);
    Q_CHECK(route != NULL && route->replica == NULL);
    route->replica = replica;
    size_t place = node->groups->replica_count++;
    while (place > 0 && node->groups->replicas[place - 1]->group > replica->group) {
        node->groups->replicas[place] = node->groups->replicas[place - 1];
        place--;
    }
    node->groups->replicas[place] = replica;
    replica_note_log(replica);
    replica_touch(replica);
}

/* With resume_alone the node goes on when the grace period is over. The Raft group itself stays
 * silent until a majority has answered: it could commit nothing without one. */
static bool lets_node_take_part(const struct replica *replica)
{
    const struct node *node = replica->node;
    return replica->resume.is_done ||
           (node->options.resume_alone && node->now_ms >= replica->resume.grace_until_ms);
}

void groups_take_out(struct node *node, struct replica *replica)
{
    snapshot_send_leave(replica);
    snapshot_receive_leave(replica);
    checks_leave(replica);
    list_remove(&replica->fence.link);
    liveness_leave(replica);
    node_route(node, replica->group)->replica = NULL;
    size_t place = 0;
    while (node->groups->replicas[place] != replica) {
        place++;
    }
    node->groups->replica_count--;
    memmove(node->groups->replicas + place, node->groups->replicas + place + 1,
            (node->groups->replica_count - place) * sizeof(struct replica *));
}

bool groups_any_takes_part(const struct node *node)
{
    size_t place = 0;
    while (place < node->groups->replica_count &&
           !lets_node_take_part(node->groups->replicas[place])) {
        place++;
    }
    return place < node->groups->replica_count || place == 0;
}

bool groups_take_part(const struct node *node)
{
    for (size_t i = 0; i < node->groups->replica_count; i++) {
        if (!lets_node_take_part(node->groups->replicas[i])) {
            return false;
        }
    }
    return true;
}

bool node_takes_part(const struct node *node)
{
    return node->booted && groups_take_part(node);
}

int groups_delete_rows(struct node *node, group_id group)
{
    struct storage_key from;
    struct storage_key to;
    storage_key_space(&from, group, SPACE_META);
    storage_key_space(&to, group, SPACE_END);
    const struct engine_operation operation = {
        .kind = ENGINE_DELETE_RANGE,
        .key = storage_key_bytes(&from),
        .value = storage_key_bytes(&to),
    };
    return node->engine->ops->write(node->engine, &operation, 1);
}

uint64_t groups_log_bytes(const struct node *node)
{
    return node->groups->log_bytes;
}
