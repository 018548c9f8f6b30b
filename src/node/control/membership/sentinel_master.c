#include "node/control/membership/sentinel_master.h"

#include "core/cluster/masters.h"
#include "node/context/context.h"
#include "node/control/disaster/failover.h"
#include "node/control/health/routing_hints.h"
#include "node/control/membership/private.h"
#include "node/control/rebalance/slow_disk.h"
#include "node/control/state.h"
#include "node/groups/disk_space.h"
#include "node/groups/groups.h"
#include "node/links/peer_health.h"
#include "node/links/peers.h"

/* NULL while there is no database 0. */
static const struct cluster_shard *find_shard(const struct control *control)
{
    struct node_shard_view view;
    return node_shard_view_of(control, KEYSPACE_NONE, 0, &view)
               ? cluster_map_shard(control->ctx->view.map, view.group)
               : NULL;
}

static struct cluster_members replicas_that(const struct control *control,
                                            const struct cluster_shard *shard,
                                            bool (*holds)(const struct control *, node_id))
{
    struct cluster_members found = {0};
    for (size_t i = 0; i < shard->replicas.count; i++) {
        if (holds(control, shard->replicas.nodes[i])) {
            found.nodes[found.count++] = shard->replicas.nodes[i];
        }
    }
    return found;
}

static node_id choose_leaderless(const struct control *control, const struct cluster_shard *shard)
{
    struct cluster_members able = replicas_that(control, shard, sentinel_master_is_fit);
    if (able.count == 0) {
        able = replicas_that(control, shard, node_takes_clients);
    }
    return cluster_first_master(control->ctx->view.map, shard, shard->master, &able);
}

/* The hints of forwarded requests are not used, because they may name a follower. */
static node_id find_leader(const struct control *control, const struct cluster_shard *shard)
{
    const struct route *route = groups_route(control->groups, shard->group);
    if (route == NULL) {
        return NODE_NONE;
    }
    if (route->is_leaderless) {
        return choose_leaderless(control, shard);
    }
    const node_id leader = route->replica != NULL ? route->replica->raft.leader : route->announced;
    return leader != NODE_NONE && node_takes_clients(control, leader) ? leader : NODE_NONE;
}

struct sentinel_view node_sentinel_view(const struct control *control)
{
    const struct cluster_map *map = control->ctx->view.map;
    const struct cluster_shard *shard = find_shard(control);
    if (shard == NULL) {
        return (struct sentinel_view){0};
    }
    struct sentinel_view view = {.group = shard->group,
                                 .leader = find_leader(control, shard),
                                 .follows_failover =
                                     control->failover != NULL && control->failover->is_first_start,
                                 .silence_ms = control->ctx->options.election_min_ms};
    if (!control->membership->has_current_map) {
        return view;
    }
    view.prefers_leader = shard->master == NODE_NONE && control->ctx->options.prefer_after_ms == 0;
    const node_id master = cluster_sentinel_master(map, shard);
    if (node_takes_clients(control, master)) {
        view.master = master;
    } else if (view.leader != NODE_NONE) {
        const struct cluster_members fit = replicas_that(control, shard, sentinel_master_is_fit);
        view.master = cluster_sentinel_successor(map, shard, view.leader, &fit);
    } else if (2 * replicas_that(control, shard, node_takes_clients).count >
               shard->replicas.count) {
        view.failed = master;
    }
    return view;
}

static bool stays_up(const struct control *control, node_id id)
{
    return node_takes_clients(control, id) && !peer_is_stopping(control->links, id);
}

bool node_awaits_sentinel_successor(const struct control *control)
{
    const struct cluster_shard *shard = find_shard(control);
    return shard != NULL && shard->master == control->ctx->self &&
           replicas_that(control, shard, stays_up).count > 0;
}

bool sentinel_master_is_fit(const struct control *control, node_id id)
{
    return stays_up(control, id) && !slow_disk_is_marked(control, id) &&
           node_disk_level(control->groups, id) == DISK_OK;
}

/* A leader's messages show its map version, so a node that knows the leader also knows whether it
 * has missed a record. */
void sentinel_master_catch_up(struct control *control)
{
    if (control->membership->has_current_map) {
        return;
    }
    const node_id leader = node_sentinel_view(control).leader;
    const struct peer *peer = leader != NODE_NONE ? links_peer(control->links, leader) : NULL;
    control->membership->has_current_map =
        leader != NODE_NONE &&
        (peer == NULL || peer->map_version <= control->ctx->view.map->version);
}
