/* Starts and stops replicas and copies, so that this node has those that the cluster map wants. */
#include "node/control/lifecycle/lifecycle.h"

#include "base/check.h"
#include "base/mark.h"
#include "base/os/heap.h"
#include "base/os/log.h"
#include "node/context/context.h"
#include "node/control/lifecycle/private.h"
#include "node/control/map/events.h"
#include "node/control/rebalance/placing.h"
#include "node/control/rebalance/resharding.h"
#include "node/leaderless/copies.h"
#include "node/links/peers.h"
#include "node/links/upgrade.h"
#include "node/raft/disk_space.h"
#include "node/raft/groups.h"
#include "node/raft/maintenance.h"
#include "node/raft/replica.h"
#include "node/raft/resume_driver.h"
#include "node/router/requests.h"

#include <stdio.h>

void groups_start_copies(struct node *node)
{
    static const struct copy_log_found nothing = {.state = NULL};
    bool has_news = false;
    for (size_t i = 0; i < node_route_count(node) && node->failure == Q_OK; i++) {
        const struct route *route = node_route_at(node, i);
        char error[512] = "";
        if (!route->is_leaderless || route->copy != NULL ||
            !groups_wants_replica(node, route->group) || retire_is_busy(node, route->group)) {
            continue;
        }
        const int err = copy_start(node, route->group, &nothing, error, sizeof error);
        if (err != Q_OK) {
            node_fail(node, err, "%s", error);
            return;
        }
        log_event(LOG_INFO, "copy_started", "shard=%u", route->group);
        has_news = true;
    }
    if (has_news) {
        copies_follow_map(node);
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
    return identity_check_map(node, error, error_size);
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
    groups_add_routes(node);
    return Q_OK;
}

/* Groups that have left the map: what is here of them goes, and who waits for them is told. */
static void drop_routes(struct node *node)
{
    for (size_t i = node_route_count(node); i > 0; i--) {
        struct route *route = node_route_at(node, i - 1);
        if (cluster_map_shard(node->view.map, route->group) != NULL) {
            continue;
        }
        if (!route->is_gone) {
            Q_MARK(GROUP_GONE);
            groups_forget(node, route->group);
            route->is_gone = true;
        }
        if (!requests_group_gone(node, route->group)) {
            continue; /* Their answers are on the way; the next map will do. */
        }
        groups_free_route(node, i - 1);
    }
}

/* Starts and retires replicas, so that they are where the map wants them. */
static void follow_replicas(struct node *node)
{
    for (size_t i = 0; i < node_route_count(node) && node->failure == Q_OK; i++) {
        const struct route *route = node_route_at(node, i);
        const bool is_kept = groups_keeps_replica(node, route->group);
        /* A copy that has drained may have been dropped meanwhile: a new one takes its place. */
        const bool is_outdated = route->copy != NULL && route->copy->drained_ticket != 0 &&
                                 groups_wants_replica(node, route->group);
        if (route->is_leaderless && route->copy != NULL && (!is_kept || is_outdated)) {
            groups_retire_copy(node, route->copy);
        } else if (route->is_leaderless) {
            continue;
        } else if (groups_wants_replica(node, route->group)) {
            (void)groups_start_replica_now(node, route->group);
        } else if (route->replica != NULL && !is_kept) {
            groups_retire(node, route->replica);
        }
    }
    groups_start_copies(node);
}

void groups_take_map(struct node *node)
{
    peers_follow_map(node);
    groups_add_routes(node);
}

void groups_follow_map(struct node *node)
{
    peers_follow_map(node);
    drop_routes(node);
    groups_add_routes(node);
    follow_replicas(node);
    copies_follow_map(node);
    resume_driver_follow_map(node);
    maintenance_follow_map(node);
}

void groups_forget_guess(struct node *node)
{
    Q_CHECK(node_replica_count(node) == 0);
    requests_turn_away(node,
                       "this node has just joined its cluster and forgets what it guessed of it; "
                       "nothing was done");
    groups_free_routes(node);
}

void groups_remove(struct node *node, struct replica *replica)
{
    placing_leave(replica);
    resharding_leave(replica);
    groups_take_out(node, replica);
    outcomes_leave(replica);
    requests_leave(replica);
    replica_free(replica);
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
    for (size_t i = 0; i < node_route_count(node) && err == Q_OK; i++) {
        const group_id group = node_route_at(node, i)->group;
        const bool is_wanted = groups_wants_replica(node, group);
        const bool has_any = is_wanted || recovery_has_replica(recovery, group);
        if (has_any && node_route_at(node, i)->is_leaderless) {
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

void lifecycle_init(struct node *node)
{
    node->lifecycle = heap_alloc(sizeof *node->lifecycle);
    disk_space_init(node);
}

void lifecycle_deinit(struct node *node)
{
    while (node_replica_count(node) > 0) {
        groups_remove(node, node_replica_at(node, node_replica_count(node) - 1));
    }
    retire_deinit(node);
    disk_space_deinit(node);
    heap_free(node->lifecycle);
}
