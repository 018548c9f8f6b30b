/* The table of groups: a route for each group in the cached cluster map (node/context/view.h), and
 * the local replicas. */
#include "node/groups/groups.h"

#include "base/array.h"
#include "base/check.h"
#include "base/os/heap.h"
#include "node/context/context.h"
#include "node/groups/private.h"
#include "node/links/peers.h"

bool groups_wants_replica(const struct node_context *ctx, group_id group)
{
    const struct cluster_shard *shard = cluster_map_shard(ctx->view.map, group);
    return shard != NULL && (cluster_members_have(&shard->replicas, ctx->self) ||
                             cluster_members_have(&shard->target, ctx->self));
}

bool groups_keeps_replica(const struct node_context *ctx, group_id group)
{
    const struct cluster_shard *shard = cluster_map_shard(ctx->view.map, group);
    return groups_wants_replica(ctx, group) ||
           (shard != NULL && cluster_members_have(&shard->abandoned, ctx->self));
}

node_id groups_guess_leader(const struct groups *groups, group_id group, uint64_t salt)
{
    const struct cluster_shard *shard = cluster_map_shard(groups->ctx->view.map, group);
    const size_t count = shard != NULL ? shard->replicas.count : 0;
    node_id best = NODE_NONE;
    int best_chance = 0;
    for (size_t i = 0; i < count; i++) {
        const node_id id = shard->replicas.nodes[(salt + i) % count];
        const struct peer *peer = links_peer(groups->links, id);
        const int chance = peer != NULL ? 1 + peer->connected + peer_answers(groups->ctx, peer) : 0;
        if (chance > best_chance && !cluster_shard_has_guest(shard, id)) {
            best = id;
            best_chance = chance;
        }
    }
    return best;
}

static void add_route(struct groups *groups, group_id group, bool is_leaderless)
{
    const size_t place = route_place(groups, group);
    if (place < groups->route_count && groups->routes[place]->group == group) {
        return;
    }
    struct route *route = heap_alloc(sizeof *route);
    route->group = group;
    route->is_leaderless = is_leaderless;
    groups->events.route_added(route);
    ARRAY_INSERT(groups->routes, groups->route_count, place, route);
}

void groups_add_routes(struct groups *groups)
{
    const struct cluster_map *map = groups->ctx->view.map;
    const size_t room = groups->route_count + 1 + map->shard_count;
    groups->routes = heap_realloc(groups->routes, room * sizeof *groups->routes);
    groups->replicas = heap_realloc(groups->replicas, room * sizeof *groups->replicas);
    add_route(groups, CLUSTER_GROUP_ROOT, false);
    for (size_t i = 0; i < map->shard_count; i++) {
        const struct cluster_keyspace *keyspace =
            cluster_map_keyspace(map, map->shards[i].keyspace);
        add_route(groups, map->shards[i].group, keyspace->engine == CLUSTER_ENGINE_LEADERLESS);
    }
}

void groups_free_routes(struct groups *groups)
{
    while (groups->route_count > 0) {
        groups_free_route(groups, groups->route_count - 1);
    }
}

void groups_free_route(struct groups *groups, size_t place)
{
    groups->events.route_freed(groups->routes[place]);
    heap_free(groups->routes[place]);
    ARRAY_REMOVE(groups->routes, groups->route_count, place, 1);
}

size_t groups_route_count(const struct groups *groups)
{
    return groups->route_count;
}

struct route *groups_route_at(const struct groups *groups, size_t place)
{
    Q_CHECK(place < groups->route_count);
    return groups->routes[place];
}

size_t groups_replica_count(const struct groups *groups)
{
    return groups->replica_count;
}

struct replica *groups_replica_at(const struct groups *groups, size_t place)
{
    Q_CHECK(place < groups->replica_count);
    return groups->replicas[place];
}

size_t route_place(const struct groups *groups, group_id group)
{
    return LOWER_BOUND(i, groups->route_count, groups->routes[i]->group < group);
}

struct route *groups_route(const struct groups *groups, group_id group)
{
    /* Fast path, since a request calls this about eight times: until a group is removed, each
     * group's id equals its index. */
    if (group < groups->route_count && groups->routes[group]->group == group) {
        return groups->routes[group];
    }
    const size_t place = route_place(groups, group);
    const bool is_there = place < groups->route_count && groups->routes[place]->group == group;
    return is_there ? groups->routes[place] : NULL;
}

struct replica *groups_replica(const struct groups *groups, group_id group)
{
    const struct route *route = groups_route(groups, group);
    return route != NULL ? route->replica : NULL;
}

struct leaderless_replica *groups_leaderless(const struct groups *groups, group_id group)
{
    const struct route *route = groups_route(groups, group);
    return route != NULL ? route->leaderless : NULL;
}

bool group_is_leaderless(const struct groups *groups, group_id group)
{
    const struct route *route = groups_route(groups, group);
    return route != NULL && route->is_leaderless;
}

/* Whether the replica no longer keeps the node from serving: it has passed the startup rollback
 * check, or `resume_alone` is set and the grace period is over. The Raft group itself stays silent
 * until a majority has answered the check: it could commit nothing without one. */
static bool lets_node_take_part(const struct replica *replica)
{
    const struct node_context *ctx = replica->ctx;
    return replica->rollback_check.is_done ||
           (ctx->options.resume_alone && ctx->now_ms >= replica->rollback_check.grace_until_ms);
}

bool groups_any_is_active(const struct groups *groups)
{
    size_t place = 0;
    while (place < groups->replica_count && !lets_node_take_part(groups->replicas[place])) {
        place++;
    }
    return place < groups->replica_count || place == 0 || groups->has_taken_part;
}

bool groups_are_active(const struct groups *groups)
{
    for (size_t i = 0; i < groups->replica_count && !groups->has_taken_part; i++) {
        if (!lets_node_take_part(groups->replicas[i])) {
            return false;
        }
    }
    return true;
}

bool node_is_active(const struct groups *groups)
{
    return groups->ctx->booted && groups_are_active(groups);
}

bool groups_any_is_installing(const struct groups *groups)
{
    return groups->installation.replica != NULL;
}

int groups_delete_rows(struct node_context *ctx, group_id group)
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
    return ctx->engine->ops->write(ctx->engine, &operation, 1);
}

uint64_t groups_log_bytes(const struct groups *groups)
{
    return groups->log_bytes;
}

void groups_peer_added(struct peer *peer)
{
    peer->raft = heap_alloc(sizeof *peer->raft);
    peer->raft->peer = peer;
    list_init(&peer->raft->batch_link);
    list_init(&peer->raft->linger.link);
    list_init(&peer->raft->watched);
    list_init(&peer->raft->life_link);
}

void groups_peer_freed(struct peer *peer)
{
    Q_CHECK(list_is_empty(&peer->raft->watched));
    list_remove(&peer->raft->batch_link);
    list_remove(&peer->raft->linger.link);
    buf_deinit(&peer->raft->batches[CHANNEL_DATA].messages);
    buf_deinit(&peer->raft->batches[CHANNEL_CONTROL].messages);
    buf_deinit(&peer->raft->resume_rows);
    heap_free(peer->raft);
}
