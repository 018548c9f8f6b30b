/* Which groups there are, and which of them are here: what the cluster map says (node/view), as
 * this node lives by it.
 */
#include "base/check.h"
#include "base/err.h"
#include "base/mark.h"
#include "base/os/heap.h"
#include "node/events.h"
#include "node/node_private.h"
#include "node/resume_driver.h"
#include "node/upgrade.h"

#include <stdio.h>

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
    list_init(&node->streams);
    list_init(&node->streams_wanted);
    list_init(&node->checks_due);
    list_init(&node->checksums);
    list_init(&node->reports);
    list_init(&node->fenced);
    list_init(&node->dirty);
    list_init(&node->saving);
    list_init(&node->batches);
    liveness_init(node);
    view_init(&node->view);
}

static void add_route(struct node *node, group_id group, bool is_leaderless)
{
    const size_t place = route_place(node, group);
    if (place < node->route_count && node->routes[place]->group == group) {
        return;
    }
    struct route *route = heap_alloc(sizeof *route);
    route->group = group;
    route->is_leaderless = is_leaderless;
    list_init(&route->parked);
    list_init(&route->forwarded);
    memmove(node->routes + place + 1, node->routes + place,
            (node->route_count - place) * sizeof *node->routes);
    node->routes[place] = route;
    node->route_count++;
}

/* A route for each shard of the map that has none yet. */
static void add_routes(struct node *node)
{
    const struct cluster_map *map = node->view.map;
    const size_t room = node->route_count + 1 + map->shard_count;
    node->routes = heap_realloc(node->routes, room * sizeof *node->routes);
    node->replicas = heap_realloc(node->replicas, room * sizeof *node->replicas);
    add_route(node, CLUSTER_GROUP_ROOT, false);
    for (size_t i = 0; i < map->shard_count; i++) {
        const struct cluster_keyspace *keyspace =
            cluster_map_keyspace(map, map->shards[i].keyspace);
        add_route(node, map->shards[i].group, keyspace->engine == CLUSTER_ENGINE_LEADERLESS);
    }
}

/* The map that the genesis will make is known but for the cluster's id and the nonces, which have
 * no influence on where a key belongs: requests may come, and wait, before it is there. */
static struct cluster_genesis guess_genesis(const struct node *node)
{
    struct cluster_genesis genesis = {.version = 1, .cluster_id = 1, .list = node->list};
    if (node->self == NODE_NONE) { /* It is to join one, and knows nothing of it. */
        genesis.list.count = 1;
        genesis.list.addresses[0] = node->identity.address;
    }
    for (size_t i = 0; i < genesis.list.count; i++) {
        genesis.nonces[i] = i + 1;
    }
    return genesis;
}

/* The stored map, if there is one, is newer than the genesis; one that has joined has no genesis,
 * and must have one. */
static int load_map(struct node *node, char *error, size_t error_size)
{
    int err = view_load(&node->view, node->files);
    if (err == Q_OK && node->view.map->cluster_id != node->identity.cluster_id) {
        err = Q_ECORRUPT;
    }
    if (err != Q_OK) {
        (void)snprintf(error, error_size,
                       "the file %s of the data directory cannot be used: %s; it is damaged or of "
                       "another cluster: leave this node stopped and let the others go on",
                       VIEW_PATH, err_text(err));
        return err;
    }
    return joining_look(node, error, error_size);
}

int groups_open(struct node *node, char *error, size_t error_size)
{
    const bool is_known = node->identity.cluster_id != 0;
    if (!is_known) {
        const struct cluster_genesis guess = guess_genesis(node);
        view_start(&node->view, &guess);
    } else if (node->identity.map.version > 0) {
        view_start(&node->view, &node->identity.map);
    }
    const int err = is_known ? load_map(node, error, error_size) : Q_OK;
    if (err != Q_OK) {
        return err;
    }
    if (is_known) {
        peers_follow_map(node);
    }
    add_routes(node);
    return Q_OK;
}

/* Groups that have left the map: what is here of them goes, and who waits for them is told. */
static void drop_routes(struct node *node)
{
    for (size_t i = node->route_count; i > 0; i--) {
        struct route *route = node->routes[i - 1];
        if (cluster_map_shard(node->view.map, route->group) != NULL) {
            continue;
        }
        if (!route->is_gone) {
            Q_MARK(GROUP_GONE);
            groups_forget(node, route->group);
            route->is_gone = true;
        }
        requests_group_gone(node, route->group);
        if (!list_is_empty(&route->forwarded)) {
            continue; /* Their answers are on the way; the next map will do. */
        }
        memmove(node->routes + i - 1, node->routes + i,
                (node->route_count - i) * sizeof *node->routes);
        node->route_count--;
        heap_free(route);
    }
}

/* Starts and retires replicas, so that they are where the map wants them. */
static void follow_replicas(struct node *node)
{
    for (size_t i = 0; i < node->route_count && node->failure == Q_OK; i++) {
        const struct route *route = node->routes[i];
        const bool is_kept = groups_keeps_replica(node, route->group);
        if (route->is_leaderless && route->copy != NULL && !is_kept) {
            groups_retire_copy(node, route->copy);
        } else if (route->is_leaderless) {
            continue;
        } else if (groups_wants_replica(node, route->group)) {
            (void)groups_start_replica_now(node, route->group);
        } else if (route->replica != NULL && !is_kept) {
            groups_retire(node, route->replica);
        }
    }
    copies_start_wanted(node);
}

void groups_take_map(struct node *node)
{
    peers_follow_map(node);
    add_routes(node);
}

void groups_follow_map(struct node *node)
{
    peers_follow_map(node);
    drop_routes(node);
    add_routes(node);
    follow_replicas(node);
    copies_follow_map(node);
    resume_driver_follow_map(node);
}

static void free_routes(struct node *node)
{
    for (size_t i = 0; i < node->route_count; i++) {
        heap_free(node->routes[i]);
    }
    node->route_count = 0;
}

void groups_forget_guess(struct node *node)
{
    Q_CHECK(node->replica_count == 0);
    requests_turn_away(node,
                       "this node has just joined its cluster and forgets what it guessed of it; "
                       "nothing was done");
    free_routes(node);
}

void groups_deinit(struct node *node)
{
    while (node->replica_count > 0) {
        groups_remove(node, node->replicas[node->replica_count - 1]);
    }
    free_routes(node);
    agenda_deinit(&node->agenda);
    retire_deinit(node);
    heap_free(node->replicas);
    heap_free(node->routes);
    view_deinit(&node->view);
}

size_t route_place(const struct node *node, group_id group)
{
    size_t low = 0;
    size_t high = node->route_count;
    while (low < high) {
        const size_t middle = (low + high) / 2;
        if (node->routes[middle]->group < group) {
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
    if (group < node->route_count && node->routes[group]->group == group) {
        return node->routes[group];
    }
    const size_t place = route_place(node, group);
    const bool is_there = place < node->route_count && node->routes[place]->group == group;
    return is_there ? node->routes[place] : NULL;
}

struct replica *node_replica(const struct node *node, group_id group)
{
    const struct route *route = node_route(node, group);
    return route != NULL ? route->replica : NULL;
}

void groups_add(struct node *node, struct replica *replica)
{
    struct route *route = node_route(node, replica->group);
    Q_CHECK(route != NULL && route->replica == NULL);
    route->replica = replica;
    size_t place = node->replica_count++;
    while (place > 0 && node->replicas[place - 1]->group > replica->group) {
        node->replicas[place] = node->replicas[place - 1];
        place--;
    }
    node->replicas[place] = replica;
    replica_note_log(replica);
    replica_touch(replica);
}

void groups_remove(struct node *node, struct replica *replica)
{
    snapshot_send_leave(replica);
    snapshot_receive_leave(replica);
    checks_leave(replica);
    placing_leave(replica);
    resharding_leave(replica);
    list_remove(&replica->fence.link);
    liveness_leave(replica);
    node_route(node, replica->group)->replica = NULL;
    size_t place = 0;
    while (node->replicas[place] != replica) {
        place++;
    }
    node->replica_count--;
    memmove(node->replicas + place, node->replicas + place + 1,
            (node->replica_count - place) * sizeof(struct replica *));
    requests_leave(replica);
    replica_free(replica);
}

/* With resume_alone the node goes on when the grace period is over. The Raft group itself stays
 * silent until a majority has answered: it could commit nothing without one. */
static bool lets_node_take_part(const struct replica *replica)
{
    const struct node *node = replica->node;
    return replica->resume.is_done ||
           (node->options.resume_alone && node->now_ms >= replica->resume.grace_until_ms);
}

bool groups_any_takes_part(const struct node *node)
{
    size_t place = 0;
    while (place < node->replica_count && !lets_node_take_part(node->replicas[place])) {
        place++;
    }
    return place < node->replica_count || place == 0;
}

bool groups_take_part(const struct node *node)
{
    for (size_t i = 0; i < node->replica_count; i++) {
        if (!lets_node_take_part(node->replicas[i])) {
            return false;
        }
    }
    return true;
}

/* As before the stop, which came before the log said so. */
static void retire_again(struct node *node, group_id group)
{
    struct replica *replica = node_replica(node, group);
    struct copy *copy = node_copy(node, group);
    if (replica != NULL) {
        groups_retire(node, replica);
    } else if (copy != NULL) {
        groups_retire_copy(node, copy);
    }
}

int groups_start(struct node *node, struct recovery *recovery, char *error, size_t error_size)
{
    int err = Q_OK;
    if (node->view.map->cluster_id != node->identity.cluster_id) {
        /* The cluster has just formed: it is no guess any more. */
        err = groups_open(node, error, error_size);
    }
    if (err == Q_OK) {
        err = upgrade_follow_map(node);
        if (err != Q_OK) {
            (void)snprintf(error, error_size, UPGRADE_WRITE_FAILED ": %s", err_text(err));
        }
    }
    for (size_t i = 0; i < node->route_count && err == Q_OK; i++) {
        const group_id group = node->routes[i]->group;
        const bool is_wanted = groups_wants_replica(node, group);
        const bool has_any = is_wanted || recovery_has_replica(recovery, group);
        if (has_any && node->routes[i]->is_leaderless) {
            err = recovery_start_copy(node, group, recovery, error, error_size);
        } else if (has_any) {
            err = recovery_start_replica(node, group, recovery, error, error_size);
        }
        if (err == Q_OK && !groups_keeps_replica(node, group)) {
            retire_again(node, group);
        }
    }
    if (err == Q_OK) {
        err = recovery_expect_known(node, recovery, error, error_size);
    }
    if (err == Q_OK) {
        err = retire_find_rows(node, error, error_size);
    }
    node->booted = err == Q_OK;
    if (node->booted) {
        copies_follow_map(node);
        events_follow_map(node);
    }
    return err;
}
