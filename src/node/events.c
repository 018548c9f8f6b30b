/* Forwards each event of a node's lower parts (links, groups) to the higher parts that handle
 * it. */
#include "node/events.h"

#include "node/context/context.h"
#include "node/control/control.h"
#include "node/control/rebalance/reconfiguration.h"
#include "node/control/rebalance/resharding.h"
#include "node/groups/groups.h"
#include "node/leaderless/shards.h"
#include "node/links/peers.h"
#include "node/links/pieces.h"
#include "node/node.h"
#include "node/raft/driver/driver.h"
#include "node/raft/liveness.h"
#include "node/router/blocking/blocking.h"
#include "node/router/engine/raft_engine.h"
#include "node/router/forward/large_replies.h"
#include "node/router/lifecycle.h"
#include "node/router/read/async_read.h"
#include "node/router/read/delete_prefetch.h"

static void peer_added(struct peer *peer)
{
    groups_peer_added(peer);
    router_peer_added(peer);
    leaderless_shards_peer_added(peer);
    control_peer_added(peer);
}

static void peer_freed(struct peer *peer)
{
    groups_peer_freed(peer);
    router_peer_freed(peer);
    leaderless_shards_peer_freed(peer);
    control_peer_freed(peer);
}

static void peer_removed(void *owner, struct peer *peer)
{
    struct node *node = owner;
    liveness_renewed(node->ctx, peer);
    router_peer_lost(node->router, peer->id);
}

static void clock_changed(void *owner)
{
    struct node *node = owner;
    schedule_touch_leaders(node->groups);
}

static void time_settled(void *owner)
{
    struct node *node = owner;
    requests_retry_parked(node->router);
}

static bool takes_part(void *owner)
{
    struct node *node = owner;
    return node_is_active(node->groups);
}

static enum reply_demand reply_advanced(void *owner, node_id from, uint64_t id, size_t reply_size)
{
    struct node *node = owner;
    return large_replies_note_progress(node->router, from, id, reply_size);
}

static struct buf *begin_leaderless_piece(void *owner, node_id to, size_t size)
{
    struct node *node = owner;
    return leaderless_shards_may_run(node->leaderless)
               ? leaderless_send_bytes(node->leaderless, to, PIECES_GROUP, size)
               : NULL;
}

struct links_events node_links_events(struct node *node)
{
    return (struct links_events){
        .peer_added = peer_added,
        .peer_freed = peer_freed,
        .owner = node,
        .peer_removed = peer_removed,
        .clock_changed = clock_changed,
        .time_settled = time_settled,
        .takes_part = takes_part,
        .reply_advanced = reply_advanced,
        .begin_leaderless_piece = begin_leaderless_piece,
    };
}

static void room_made(void *owner, struct route *route)
{
    struct node *node = owner;
    requests_retry_shard(node->router, route);
}

static bool entry_due(void *owner,
                      struct replica *replica,
                      raft_index index,
                      const struct raft_entry *entry,
                      struct buf *replies)
{
    struct node *node = owner;
    if (replica->machine.ownership.tables != NULL && delete_prefetch_holds(replica, entry)) {
        replica->awaits_scan = true;
        return false;
    }
    blocking_entry_due(node->router, replica, index, entry);
    requests_entry_due(node->router, replica);
    return node->ctx->failure == Q_OK &&
           attached_reads_serve(node->router, replica, index, entry, replies);
}

static void entries_logged(void *owner, struct replica *replica, raft_index first, raft_index last)
{
    struct node *node = owner;
    async_read_warm_entries(node->router, replica, first, last);
    blocking_entries_logged(node->router, replica, first);
}

static void entry_suspended(void *owner, struct replica *replica, raft_index index)
{
    struct node *node = owner;
    requests_entry_suspended(node->router, replica, index);
}

static void entry_applied(
    void *owner, struct replica *replica, raft_index index, raft_term term, size_t reply_start)
{
    struct node *node = owner;
    requests_applied(node->router, replica, index, term, reply_start);
    blocking_entry_applied(node->router, replica, index);
    /* At its election, a leader may not have applied the entries that began a reshard. */
    if (index == replica->raft.term_start_index && replica->resharding == NULL) {
        resharding_schedule(node->control, replica);
    }
}

static void batch_committed(void *owner, struct replica *replica)
{
    struct node *node = owner;
    requests_deliver(node->router, replica);
}

static void state_advanced(void *owner, struct replica *replica)
{
    struct node *node = owner;
    requests_serve_ready(node->router, replica);
    requests_resume_due(node->router, replica);
    blocking_serve(node->router);
}

static void replica_acknowledged(void *owner, struct replica *replica)
{
    struct node *node = owner;
    requests_resume_due(node->router, replica);
}

static void reads_confirmed(void *owner,
                            struct replica *replica,
                            uint64_t context,
                            raft_index index)
{
    struct node *node = owner;
    requests_reads_confirmed(node->router, replica, context, index);
}

static void role_changed(void *owner, struct replica *replica)
{
    struct node *node = owner;
    requests_role_changed(node->router, replica);
    blocking_replica_changed(node->router, replica, false);
    reconfig_role_changed(node->control, replica);
    resharding_schedule(node->control, replica);
}

static void replica_fenced(void *owner, struct replica *replica)
{
    struct node *node = owner;
    requests_on_quarantine(node->router, replica);
}

static void snapshot_installed(void *owner, struct replica *replica, raft_index index)
{
    struct node *node = owner;
    requests_on_snapshot(node->router, replica, index);
}

struct groups_events node_groups_events(struct node *node)
{
    return (struct groups_events){
        .route_added = router_route_added,
        .route_freed = router_route_freed,
        .replica_added = router_replica_added,
        .replica_freed = router_replica_freed,
        .owner = node,
        .time_settled = time_settled,
        .room_made = room_made,
        .entry_due = entry_due,
        .entries_logged = entries_logged,
        .entry_suspended = entry_suspended,
        .entry_applied = entry_applied,
        .batch_committed = batch_committed,
        .state_advanced = state_advanced,
        .replica_acknowledged = replica_acknowledged,
        .reads_confirmed = reads_confirmed,
        .role_changed = role_changed,
        .replica_fenced = replica_fenced,
        .snapshot_installed = snapshot_installed,
    };
}
