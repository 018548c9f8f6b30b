/* Starts and stops Raft and leaderless replicas, so that this node has those that the cluster map
 * wants. */
#include "node/control/lifecycle/lifecycle.h"

#include "base/check.h"
#include "base/mark.h"
#include "base/os/heap.h"
#include "base/os/log.h"
#include "node/context/context.h"
#include "node/control/lifecycle/cut_log.h"
#include "node/control/lifecycle/private.h"
#include "node/control/map/events.h"
#include "node/control/map/removal.h"
#include "node/control/rebalance/reconfiguration.h"
#include "node/control/rebalance/resharding.h"
#include "node/control/state.h"
#include "node/groups/groups.h"
#include "node/leaderless/shards.h"
#include "node/links/peers.h"
#include "node/links/upgrade.h"
#include "node/raft/apply/reply_cache.h"
#include "node/raft/driver/driver.h"
#include "node/raft/rollback_driver.h"
#include "node/router/lifecycle.h"
#include "node/router/request/requests.h"

#include <stdio.h>

void lifecycle_start_leaderless(struct control *control)
{
    static const struct leaderless_log_found nothing = {.state = NULL};
    bool has_news = false;
    for (size_t i = 0; i < groups_route_count(control->groups) && control->ctx->failure == Q_OK;
         i++) {
        const struct route *route = groups_route_at(control->groups, i);
        char error[512] = "";
        if (!route->is_leaderless || route->leaderless != NULL ||
            !groups_wants_replica(control->ctx, route->group) ||
            retire_is_busy(control, route->group)) {
            continue;
        }
        const int err = leaderless_replica_start(control->leaderless, route->group, &nothing, error,
                                                 sizeof error);
        if (err != Q_OK) {
            node_fail(control->ctx, err, "%s", error);
            return;
        }
        log_event(LOG_INFO, "copy_started", "shard=%u", route->group);
        has_news = true;
    }
    if (has_news) {
        leaderless_shards_follow_map(control->leaderless);
    }
}

/* Guesses the genesis map (the cluster's first map) before the cluster has formed. Only the cluster
 * id and the nonces are unknown, and they do not affect where a key belongs. So requests can
 * already be routed, and wait. */
static struct cluster_genesis guess_genesis(const struct node_context *ctx)
{
    struct cluster_genesis genesis = {.version = 1, .cluster_id = 1, .list = ctx->list};
    if (ctx->self == NODE_NONE) { /* A joining node knows nothing of its cluster. */
        genesis.list.count = 1;
        genesis.list.addresses[0] = ctx->identity.address;
    }
    for (size_t i = 0; i < genesis.list.count; i++) {
        genesis.nonces[i] = i + 1;
    }
    return genesis;
}

/* Loads the stored map, which supersedes the genesis map. A node that has joined has no genesis
 * map, so it must have a stored one. */
static int load_map(struct node_context *ctx, char *error, size_t error_size)
{
    int err = view_load(&ctx->view, ctx->files);
    if (err == Q_OK && ctx->view.map->cluster_id != ctx->identity.cluster_id) {
        err = Q_ECORRUPT;
    }
    if (err != Q_OK) {
        (void)snprintf(error, error_size,
                       "the file %s of the data directory cannot be used: %s; it is damaged or of "
                       "another cluster: leave this node stopped and let the others go on",
                       VIEW_PATH, err_text(err));
        return err;
    }
    err = identity_check_map(ctx, error, error_size);
    if (err == Q_EGONE) {
        /* Earlier releases stored the map that removed the node. If noting the removal fails, the
         * node stays stopped. */
        (void)removal_note_expelled(ctx, true);
    }
    return err;
}

int lifecycle_open(struct control *control, char *error, size_t error_size)
{
    const bool is_known = control->ctx->identity.cluster_id != 0;
    if (!is_known) {
        const struct cluster_genesis guess = guess_genesis(control->ctx);
        view_start(&control->ctx->view, &guess);
    } else if (control->ctx->identity.map.version > 0) {
        view_start(&control->ctx->view, &control->ctx->identity.map);
    }
    const int err = is_known ? load_map(control->ctx, error, error_size) : Q_OK;
    if (err != Q_OK) {
        return err;
    }
    if (is_known) {
        peers_follow_map(control->links);
    }
    groups_add_routes(control->groups);
    return Q_OK;
}

/* For each group that has left the map, deletes its local data and fails the requests that wait for
 * it. */
static void drop_routes(struct control *control)
{
    for (size_t i = groups_route_count(control->groups); i > 0; i--) {
        struct route *route = groups_route_at(control->groups, i - 1);
        if (cluster_map_shard(control->ctx->view.map, route->group) != NULL) {
            continue;
        }
        if (!route->is_gone) {
            Q_MARK(GROUP_GONE);
            retire_forget_group(control, route->group);
            route->is_gone = true;
        }
        if (!requests_group_gone(control->router, route->group)) {
            continue; /* Replies are still in flight; retry with the next map. */
        }
        groups_free_route(control->groups, i - 1);
    }
}

/* Shards that were created and removed between two of this node's maps never had a replica here,
 * because a map is stored before its replicas start. */
static void note_skipped_shards(struct control *control)
{
    const struct cluster_map *map = control->ctx->view.map;
    group_id *group = &control->lifecycle->unseen_group;
    for (; control->ctx->booted && *group < map->next_group; ++*group) {
        if (cluster_map_is_gone(map, CLUSTER_GONE_SHARD, *group)) {
            retire_keep_empty_tail(control, *group);
        }
    }
}

/* Starts and retires replicas, so that they are where the map wants them. */
static void follow_replicas(struct control *control)
{
    for (size_t i = 0; i < groups_route_count(control->groups) && control->ctx->failure == Q_OK;
         i++) {
        const struct route *route = groups_route_at(control->groups, i);
        const bool is_kept = groups_keeps_replica(control->ctx, route->group);
        /* A leaderless replica that has drained may have been dropped meanwhile: a new one takes
         * its place. */
        const bool is_outdated = route->leaderless != NULL &&
                                 replica_life_is_retired(&route->leaderless->life) &&
                                 groups_wants_replica(control->ctx, route->group);
        if (route->is_leaderless && route->leaderless != NULL && (!is_kept || is_outdated)) {
            retire_leaderless_replica(control, route->leaderless);
        } else if (route->is_leaderless) {
            continue;
        } else if (groups_wants_replica(control->ctx, route->group)) {
            (void)lifecycle_ensure_replica(control, route->group);
        } else if (route->replica != NULL && !is_kept) {
            retire_replica(control, route->replica);
        }
    }
    lifecycle_start_leaderless(control);
}

void lifecycle_take_map(struct control *control)
{
    peers_follow_map(control->links);
    groups_add_routes(control->groups);
}

void lifecycle_follow_map(struct control *control)
{
    peers_follow_map(control->links);
    groups_add_routes(control->groups); /* First: requests of dropped groups go to the new ones. */
    drop_routes(control);
    note_skipped_shards(control);
    follow_replicas(control);
    leaderless_shards_follow_map(control->leaderless);
    rollback_driver_follow_map(control->groups);
}

void lifecycle_forget_guess(struct control *control)
{
    Q_CHECK(groups_replica_count(control->groups) == 0);
    requests_refuse_all(control->router,
                        "this node has just joined its cluster and forgets what it guessed of it; "
                        "nothing was done");
    groups_free_routes(control->groups);
}

void lifecycle_remove_replica(struct control *control, struct replica *replica)
{
    reconfig_leave(control, replica);
    resharding_leave(control, replica);
    groups_detach_replica(control->groups, replica);
    reply_cache_leave(replica);
    requests_leave(control->router, replica);
    replica_free(replica);
}

/* Retires a replica again whose retirement was not logged before the last stop. */
static void redo_retirement(struct control *control, group_id group)
{
    struct replica *replica = groups_replica(control->groups, group);
    struct leaderless_replica *leaderless = groups_leaderless(control->groups, group);
    if (replica != NULL) {
        retire_replica(control, replica);
    } else if (leaderless != NULL) {
        retire_leaderless_replica(control, leaderless);
    }
}

int lifecycle_start(struct control *control,
                    struct startup *startup,
                    char *error,
                    size_t error_size)
{
    int err = Q_OK;
    if (control->ctx->view.map->cluster_id != control->ctx->identity.cluster_id) {
        /* The cluster has just formed: replace the guessed map. */
        err = lifecycle_open(control, error, error_size);
    }
    if (err == Q_OK) {
        err = upgrade_follow_map(control->links);
        if (err != Q_OK) {
            (void)snprintf(error, error_size, UPGRADE_WRITE_FAILED ": %s", err_text(err));
        }
    }
    control->ctx->has_real_map = err == Q_OK; /* Starting replicas check the cluster version. */
    cut_log_start(control);
    for (size_t i = 0; i < groups_route_count(control->groups) && err == Q_OK; i++) {
        const group_id group = groups_route_at(control->groups, i)->group;
        const bool is_wanted = groups_wants_replica(control->ctx, group);
        const bool has_any = is_wanted || startup_has_replica(startup, group);
        if (has_any && groups_route_at(control->groups, i)->is_leaderless) {
            err = startup_start_leaderless(control, group, startup, error, error_size);
        } else if (has_any) {
            err = startup_start_replica(control, group, startup, error, error_size);
        }
        if (err == Q_OK && !groups_keeps_replica(control->ctx, group)) {
            redo_retirement(control, group);
        }
    }
    if (err == Q_OK) {
        err = startup_expect_known(control, startup, error, error_size);
    }
    if (err == Q_OK) {
        err = retire_find_rows(control, error, error_size);
    }
    control->lifecycle->unseen_group = control->ctx->view.map->next_group;
    control->lifecycle->started_ticket = wal_appended(control->ctx->wal);
    control->ctx->booted = err == Q_OK;
    if (control->ctx->booted) {
        leaderless_shards_follow_map(control->leaderless);
        events_follow_map(control);
    }
    return err;
}

void lifecycle_init(struct control *control)
{
    control->lifecycle = heap_alloc(sizeof *control->lifecycle);
}

void lifecycle_deinit(struct control *control)
{
    while (groups_replica_count(control->groups) > 0) {
        lifecycle_remove_replica(
            control, groups_replica_at(control->groups, groups_replica_count(control->groups) - 1));
    }
    heap_free(control->lifecycle->retired);
    heap_free(control->lifecycle);
}
