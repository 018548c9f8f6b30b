#include "node/control/lifecycle/replica_drop.h"

#include "base/min_max.h"
#include "base/os/log.h"
#include "node/context/context.h"
#include "node/control/lifecycle/private.h"
#include "node/control/rebalance/demotion.h"
#include "node/control/rebalance/reconfiguration.h"
#include "node/control/state.h"
#include "node/groups/disk_admission.h"
#include "node/groups/disk_space.h"
#include "node/groups/groups.h"
#include "node/links/peers.h"
#include "node/raft/checksum/quarantine.h"

#define TICK_MS 250
/* If a shard's leader grants no drop within this many maximal election timeouts, another shard is
 * tried. */
#define ASK_TIMEOUTS 5
/* Bounds the traffic if a wrong estimate says again and again that the live data fits. */
#define DROP_AGAIN_MS 15000

static bool is_droppable(const struct route *route)
{
    const struct replica *replica = route != NULL ? route->replica : NULL;
    return replica != NULL && route->space.is_blocked && !route->space.awaits_snapshot &&
           replica->raft.role == RAFT_FOLLOWER && replica->role != RAFT_LEADER &&
           replica->raft.leader != NODE_NONE && replica->raft.log.last_index > 0 &&
           replica_is_running(replica) && !replica->is_leaving;
}

/* Returns the droppable shard that has waited longest. Ties go to the shard that frees the most
 * space. */
static struct route *choose_shard(const struct control *control)
{
    struct route *best = NULL;
    uint64_t best_gain = 0;
    for (size_t i = 0; i < groups_route_count(control->groups); i++) {
        struct route *route = groups_route_at(control->groups, i);
        const uint64_t at_ms = route->space.free_at_ms;
        if (!is_droppable(route) || at_ms > control->ctx->now_ms) {
            continue;
        }
        const uint64_t gain = minus_u64(disk_space_shard_size(control->groups, route->group),
                                        disk_admission_live_size(control->groups, route));
        if (best == NULL || at_ms < best->space.free_at_ms ||
            (at_ms == best->space.free_at_ms && gain > best_gain)) {
            best = route;
            best_gain = gain;
        }
    }
    return best;
}

static void request_demotion(struct control *control, const struct replica *replica)
{
    const struct drop_message request = {.group = replica->group,
                                         .term = replica->raft.hard.term,
                                         .incarnation = control->ctx->identity.incarnation,
                                         .asked_at_ms = control->ctx->now_ms};
    demotion_send(control->links, replica->raft.leader, &request);
}

/* Asks for snapshots to refill dropped replicas, but not while the disk is exhausted: a snapshot
 * that arrives before the old rows are compacted would be refused. */
static void ask_for_snapshots(const struct control *control)
{
    for (size_t i = 0; i < groups_route_count(control->groups); i++) {
        const struct route *route = groups_route_at(control->groups, i);
        if (route->space.awaits_snapshot && route->replica != NULL &&
            route->replica->raft.applied_index == 0 &&
            node_disk_status(control->groups).level != DISK_EXHAUSTED) {
            (void)quarantine_ask_for_snapshot(route->replica); /* The next tick asks again. */
        }
    }
}

static bool has_work(const struct control *control)
{
    return node_disk_status(control->groups).is_blocked || control->lifecycle->drop.until_ms > 0;
}

void replica_drop_tick(struct control *control)
{
    struct replica_drop *drop = &control->lifecycle->drop;
    const struct node_context *ctx = control->ctx;
    if (ctx->now_ms < drop->tick_at_ms) {
        return;
    }
    drop->tick_at_ms = ctx->now_ms + TICK_MS;
    drop->has_work = has_work(control) && ctx->has_real_map;
    if (!drop->has_work) {
        return;
    }
    ask_for_snapshots(control);
    const bool is_stuck = disk_admission_is_stuck(control->groups);
    struct route *route = groups_route(control->groups, drop->group);
    if (!is_stuck || ctx->now_ms >= drop->until_ms || !is_droppable(route)) {
        if (route != NULL) {
            route->space.asks_to_drop = false;
        }
        route = is_stuck && control->lifecycle->unclean_count == 0 ? choose_shard(control) : NULL;
        if (route == NULL) {
            drop->until_ms = 0;
            return;
        }
        drop->group = route->group;
        drop->until_ms = ctx->now_ms + (uint64_t)ASK_TIMEOUTS * ctx->options.election_max_ms;
        route->space.asks_to_drop = true;
        route->space.free_at_ms = ctx->now_ms;
    }
    request_demotion(control, route->replica);
}

uint64_t replica_drop_deadline(const struct control *control)
{
    const struct replica_drop *drop = &control->lifecycle->drop;
    return drop->has_work ? drop->tick_at_ms : UINT64_MAX;
}

/* Whether the replica has ever held the entry that the grant names. That entry has the grant's
 * term, so an older log of the same length does not count. */
static bool has_held_entry(const struct raft *raft, const struct drop_message *grant)
{
    return (raft_log_last_term(&raft->log) >= grant->term &&
            raft->log.last_index >= grant->index) ||
           (raft->promised_term >= grant->term && raft->promised_index >= grant->index);
}

static void take_grant(struct control *control, node_id from, const struct drop_message *grant)
{
    const struct node_context *ctx = control->ctx;
    struct route *route = groups_route(control->groups, grant->group);
    /* After a longer time, the other replicas may no longer be current. */
    const bool is_recent = grant->incarnation == ctx->identity.incarnation &&
                           ctx->now_ms < grant->asked_at_ms + ctx->options.election_max_ms;
    if (!is_recent || !is_droppable(route) || !route->space.asks_to_drop) {
        return;
    }
    const struct raft *raft = &route->replica->raft;
    if (raft->leader != from || raft->hard.term != grant->term || has_held_entry(raft, grant)) {
        return;
    }
    route->space.live_size = disk_admission_live_size(control->groups, route);
    log_event(LOG_WARN, "replica_dropped", "group=%u bytes=%llu live_bytes=%llu", route->group,
              (unsigned long long)disk_space_shard_size(control->groups, route->group),
              (unsigned long long)route->space.live_size);
    route->space.asks_to_drop = false;
    route->space.awaits_snapshot = true;
    route->space.wanted_size = route->space.live_size;
    route->space.free_at_ms = ctx->now_ms + DROP_AGAIN_MS;
    retire_and_restart(control, route->replica);
    disk_admission_note_freed(control->groups);
}

void replica_drop_receive(struct control *control, node_id from, struct reader *r)
{
    struct drop_message message;
    drop_message_read(r, &message);
    struct replica *replica = groups_replica(control->groups, message.group);
    if (!reader_is_done(r) || replica == NULL) {
        return;
    }
    if (message.index == 0) {
        reconfig_ask_to_drop(control, replica, from, &message);
    } else {
        take_grant(control, from, &message);
    }
}
