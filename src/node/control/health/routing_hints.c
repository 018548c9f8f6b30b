/* Routing hints for cluster-aware clients: the cluster map's slot ranges, with their leaders as far
 * as this node knows them. */
#include "node/control/health/routing_hints.h"

#include "base/check.h"
#include "core/cluster/masters.h"
#include "node/context/context.h"
#include "node/control/health/local_status.h"
#include "node/control/health/reachability.h"
#include "node/control/state.h"
#include "node/groups/groups.h"
#include "node/links/links.h"
#include "node/links/peer_health.h"
#include "node/links/peers.h"
#include "node/raft/replica.h"

_Static_assert(CLUSTER_REPLICAS_MAX <= SHARD_VIEW_REPLICAS_MAX, "the replicas of a shard fit");

/* NULL while the cluster is not known. */
static const struct placement *placement_of(const struct node_context *ctx, keyspace_id keyspace)
{
    return ctx->booted ? view_placement(&ctx->view, keyspace) : NULL;
}

/* Cluster-aware clients can route only by hash slots. */
static bool has_slots(const struct placement *placement)
{
    return placement->kind == CLUSTER_PLACEMENT_SLOTS;
}

size_t node_shard_view_count(const struct node_context *ctx, keyspace_id keyspace)
{
    const struct placement *placement = placement_of(ctx, keyspace);
    if (placement == NULL) {
        return 0;
    }
    return has_slots(placement) ? placement->count : 1;
}

/* Guesses the leader: the first other live replica. That is usually the leader, and otherwise knows
 * who is. */
static node_id preferred_leader(const struct control *control, const struct node_shard_view *view)
{
    for (size_t i = 0; i < view->replica_count; i++) {
        if (view->replicas[i] != control->ctx->self && node_is_alive(control, view->replicas[i])) {
            return view->replicas[i];
        }
    }
    return NODE_NONE;
}

static void fill_leader(const struct control *control, struct node_shard_view *view)
{
    const struct route *route = groups_route(control->groups, view->group);
    if (route == NULL) {
        return;
    }
    const node_id leader = node_group_leader(control, view->group);
    const bool replica_knows = route->replica != NULL && route->replica->raft.leader != NODE_NONE;
    if (replica_knows) {
        view->term = route->replica->raft.hard.term;
    }
    /* Clients are not sent to a node that is known only from a notice and has gone silent. */
    const bool is_usable = replica_knows || route->hint != NODE_NONE ||
                           (leader != NODE_NONE && node_is_alive(control, leader));
    if (is_usable) {
        view->leader = leader;
    } else if (!node_shard_view_has(view, control->ctx->self)) {
        view->leader = preferred_leader(control, view);
    }
}

static void fill_replicas(const struct control *control, struct node_shard_view *view)
{
    const struct cluster_shard *shard = cluster_map_shard(control->ctx->view.map, view->group);
    for (size_t i = 0; shard != NULL && i < shard->replicas.count; i++) {
        const node_id id = shard->replicas.nodes[i];
        if (node_address(control->links, id) != NULL) {
            view->replicas[view->replica_count++] = id;
        }
    }
}

void node_shard_view_at(const struct control *control,
                        keyspace_id keyspace,
                        size_t place,
                        struct node_shard_view *out_view)
{
    Q_CHECK(place < node_shard_view_count(control->ctx, keyspace));
    const struct placement *placement = placement_of(control->ctx, keyspace);
    *out_view = (struct node_shard_view){.last_slot = SLOT_COUNT - 1};
    const struct placement_range range = placement_range(placement, place);
    out_view->group = range.group;
    if (has_slots(placement)) {
        out_view->first_slot = (uint16_t)range.first;
        out_view->last_slot = (uint16_t)range.last;
        fill_replicas(control, out_view);
        fill_leader(control, out_view);
    } else {
        out_view->leader = control->ctx->self;
    }
}

bool node_shard_view_of(const struct control *control,
                        keyspace_id keyspace,
                        uint16_t slot,
                        struct node_shard_view *out_view)
{
    Q_CHECK(slot < SLOT_COUNT);
    const struct placement *placement = placement_of(control->ctx, keyspace);
    if (placement == NULL) {
        return false;
    }
    node_shard_view_at(control, keyspace,
                       has_slots(placement) ? placement_place_of(placement, slot) : 0, out_view);
    return true;
}

bool node_shard_view_has(const struct node_shard_view *view, node_id id)
{
    for (size_t i = 0; i < view->replica_count; i++) {
        if (view->replicas[i] == id) {
            return true;
        }
    }
    return false;
}

struct cluster_members node_preferred_leaders(const struct node_context *ctx, group_id group)
{
    const struct cluster_shard *shard = cluster_map_shard(ctx->view.map, group);
    return shard != NULL ? cluster_master_order(ctx->view.map, shard) : (struct cluster_members){0};
}

bool node_takes_clients(const struct control *control, node_id id)
{
    const struct peer *peer = links_peer(control->links, id);
    return node_is_up(control, id) && (peer == NULL || !peer_is_stopped(peer));
}
