#include "node/control/rebalance/leader_transfer.h"

#include "base/mark.h"
#include "base/os/log.h"
#include "core/cluster/leadership.h"
#include "core/cluster/masters.h"
#include "node/context/context.h"
#include "node/control/rebalance/slow_disk.h"
#include "node/control/state.h"
#include "node/groups/disk_space.h"
#include "node/groups/follower_lag.h"
#include "node/links/links.h"
#include "node/raft/inspect/timer_control.h"
#include "node/raft/leadership.h"
#include "node/raft/replica.h"

/* The first pause between two attempts, and the longest. */
struct backoff {
    uint32_t first_ms;
    uint32_t max_ms;
};

static const struct backoff BY_PREFERENCE = {10000, 640000};
static const struct backoff BY_OPERATOR = {2000, 8000};
static const struct backoff BY_DISK = {5000, 60000};

/* Whether a majority of the replicas has much faster disks. Only then would commits no longer wait
 * for a slow disk after a transfer. */
static bool has_slow_disk(const struct control *control, const struct cluster_members *replicas)
{
    size_t faster = 0;
    for (size_t i = 0; i < replicas->count; i++) {
        faster += slow_disk_peer_is_faster(control, replicas->nodes[i]);
    }
    return control->ctx->options.prefer_after_ms > 0 && 2 * faster > replicas->count;
}

bool leader_is_ordered_away(const struct control *control, const struct cluster_shard *shard)
{
    const struct node_context *ctx = control->ctx;
    const node_id pinned = cluster_pinned_leader(ctx->view.map, shard);
    return pinned != NODE_NONE ? pinned != ctx->self
                               : cluster_node_evicts_leaders(ctx->view.map, ctx->self);
}

bool leader_is_misplaced(const struct control *control, const struct cluster_shard *shard)
{
    const struct node_context *ctx = control->ctx;
    const node_id pinned = cluster_pinned_leader(ctx->view.map, shard);
    if (pinned != NODE_NONE) {
        return pinned != ctx->self;
    }
    struct cluster_members order;
    const size_t in_zone = cluster_leader_order(ctx->view.map, shard, &order);
    return cluster_node_evicts_leaders(ctx->view.map, ctx->self) ||
           ((ctx->options.prefer_after_ms > 0 || in_zone > 0) && order.nodes[0] != ctx->self) ||
           has_slow_disk(control, &shard->replicas);
}

/* Whether the node could take over without a long pause. It may lack the newest commits: under
 * steady writes the slowest follower always does, and the transfer waits for it. */
static bool can_lead(const struct control *control, const struct replica *replica, node_id id)
{
    const struct raft *raft = &replica->raft;
    const struct cluster_node *member = cluster_map_node(control->ctx->view.map, id);
    return member != NULL && member->state == CLUSTER_NODE_NORMAL && !member->evicts_leaders &&
           raft_configuration_keeps_voter(&raft->configuration, id) &&
           node_disk_level(control->groups, id) == DISK_OK && follower_is_ready(replica, id) &&
           !peer_is_stopping(control->links, id) &&
           links_silent_ms(control->links, id) < control->ctx->options.election_min_ms;
}

/* Chooses a successor for a leader that must go: a preferred replica if possible, or else one of
 * the others, spread evenly by group id. `is_fit` may be NULL. */
static node_id find_successor(const struct control *control,
                              const struct replica *replica,
                              const struct cluster_shard *shard,
                              bool (*is_fit)(const struct control *control, node_id id))
{
    struct cluster_members order;
    const size_t in_zone = cluster_leader_order(control->ctx->view.map, shard, &order);
    node_id able[CLUSTER_REPLICAS_MAX];
    size_t count = 0;
    for (size_t i = 0; i < order.count; i++) {
        const node_id id = order.nodes[i];
        if (!can_lead(control, replica, id) || (is_fit != NULL && !is_fit(control, id))) {
            continue;
        }
        if (i == 0 || i < in_zone) {
            return id;
        }
        able[count++] = id;
    }
    return count > 0 ? able[replica->group % count] : NODE_NONE;
}

static bool is_unmarked(const struct control *control, node_id id)
{
    return !slow_disk_is_marked(control, id);
}

static bool has_faster_disk(const struct control *control, node_id id)
{
    return slow_disk_peer_is_faster(control, id) && is_unmarked(control, id);
}

/* The default preference waits for the end of a reshard, whose copy a transfer would interrupt. */
static node_id find_preferred(const struct control *control,
                              const struct replica *replica,
                              const struct cluster_shard *shard,
                              const struct backoff **out_backoff)
{
    const struct cluster_map *map = control->ctx->view.map;
    const struct cluster_keyspace *keyspace = cluster_map_keyspace(map, shard->keyspace);
    struct cluster_members order;
    size_t count = cluster_leader_order(map, shard, &order);
    if (count == 0) {
        *out_backoff = &BY_PREFERENCE;
        count = keyspace == NULL || keyspace->next_count == 0;
    }
    for (size_t i = 0; i < count && order.nodes[i] != control->ctx->self; i++) {
        if (can_lead(control, replica, order.nodes[i]) && is_unmarked(control, order.nodes[i])) {
            return order.nodes[i];
        }
    }
    return NODE_NONE;
}

static node_id choose_target(const struct control *control,
                             const struct leader_transfer *transfer,
                             const struct replica *replica,
                             const struct cluster_shard *shard,
                             const struct backoff **out_backoff)
{
    const node_id pinned = cluster_pinned_leader(control->ctx->view.map, shard);
    *out_backoff = &BY_OPERATOR;
    if (pinned != NODE_NONE && can_lead(control, replica, pinned)) {
        return pinned;
    }
    if (cluster_node_evicts_leaders(control->ctx->view.map, control->ctx->self)) {
        const node_id unmarked = find_successor(control, replica, shard, is_unmarked);
        return unmarked != NODE_NONE ? unmarked : find_successor(control, replica, shard, NULL);
    }
    if (has_slow_disk(control, &shard->replicas)) {
        *out_backoff = &BY_DISK;
        return find_successor(control, replica, shard, has_faster_disk);
    }
    const bool is_due =
        control->ctx->now_ms >= transfer->led_since_ms + control->ctx->options.prefer_after_ms;
    return pinned == NODE_NONE && is_due ? find_preferred(control, replica, shard, out_backoff)
                                         : NODE_NONE;
}

/* Resets the backoff when the map's wishes may have changed. */
static void forget_old_attempts(struct leader_transfer *transfer,
                                const struct node_context *ctx,
                                const struct cluster_shard *shard)
{
    const struct cluster_node *self = cluster_map_node(ctx->view.map, ctx->self);
    const struct cluster_keyspace *keyspace = cluster_map_keyspace(ctx->view.map, shard->keyspace);
    uint64_t version = cluster_shard_last_change(shard);
    version = self != NULL && self->changed > version ? self->changed : version;
    version = keyspace != NULL && keyspace->changed > version ? keyspace->changed : version;
    if (version != transfer->map_version) {
        *transfer = (struct leader_transfer){.led_since_ms = transfer->led_since_ms,
                                             .map_version = version};
    }
}

static void back_off(struct leader_transfer *transfer,
                     const struct backoff *backoff,
                     uint64_t now_ms)
{
    const bool is_soon = now_ms < transfer->next_at_ms + 4 * (uint64_t)transfer->pause_ms;
    const uint32_t longer_ms = is_soon ? 2 * transfer->pause_ms : 0;
    transfer->pause_ms = longer_ms < backoff->first_ms ? backoff->first_ms
                         : longer_ms < backoff->max_ms ? longer_ms
                                                       : backoff->max_ms;
    transfer->next_at_ms = now_ms + transfer->pause_ms;
}

bool leader_transfer_try(struct control *control,
                         struct leader_transfer *transfer,
                         struct replica *replica,
                         const struct cluster_shard *shard)
{
    forget_old_attempts(transfer, control->ctx, shard);
    /* Large log writes delay a transfer, but those of a slow disk may never end. */
    const bool is_writing =
        control->ctx->now_ms < control->ctx->log_due_ms + control->ctx->options.election_max_ms;
    if (control->ctx->now_ms < transfer->next_at_ms || timer_control_holds(replica) ||
        (is_writing && !has_slow_disk(control, &shard->replicas))) {
        return false;
    }
    const struct backoff *backoff = NULL;
    const node_id target = choose_target(control, transfer, replica, shard, &backoff);
    if (target == NODE_NONE) {
        return false;
    }
    Q_MARK_IF(LEADER_FOLLOWS_OPERATOR, backoff == &BY_OPERATOR);
    if (backoff == &BY_DISK) {
        slow_disk_mark(control);
    }
    back_off(transfer, backoff, control->ctx->now_ms);
    log_event(LOG_INFO, "hand_over", "group=%u to=%u", replica->group, target);
    node_transfer(control->groups, replica->group, target);
    return true;
}
