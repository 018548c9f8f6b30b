#include "node/control/rebalance/leader_transfer.h"

#include "base/mark.h"
#include "base/os/log.h"
#include "core/cluster/leadership.h"
#include "node/context/context.h"
#include "node/control/state.h"
#include "node/links/links.h"
#include "node/raft/disk_space.h"
#include "node/raft/leadership.h"
#include "node/raft/replica.h"

/* The first pause between two attempts, and the longest. */
struct backoff {
    uint32_t first_ms;
    uint32_t max_ms;
};

static const struct backoff BY_PREFERENCE = {10000, 640000};
static const struct backoff BY_OPERATOR = {2000, 8000};

bool leader_is_misplaced(const struct node_context *ctx, const struct cluster_shard *shard)
{
    const node_id pinned = cluster_pinned_leader(ctx->view.map, shard);
    if (pinned != NODE_NONE) {
        return pinned != ctx->self;
    }
    return cluster_node_evicts_leaders(ctx->view.map, ctx->self) ||
           (ctx->options.prefer_after_ms > 0 && shard->replicas.nodes[0] != ctx->self);
}

/* Leadership can be handed to it at once. */
static bool can_lead(const struct control *control, const struct replica *replica, node_id id)
{
    const struct raft *raft = &replica->raft;
    const struct raft_progress *progress = raft_progress_of(raft, id);
    const struct cluster_node *member = cluster_map_node(control->ctx->view.map, id);
    return member != NULL && member->state == CLUSTER_NODE_NORMAL && !member->evicts_leaders &&
           progress != NULL && raft_configuration_keeps_voter(&raft->configuration, id) &&
           node_disk_level(control->groups, id) == DISK_OK && progress->state == RAFT_REPLICATE &&
           progress->match_index >= raft->commit_index &&
           links_silent_ms(control->links, id) < control->ctx->options.election_min_ms;
}

/* For a leader that is evicted: the preferred one, or else one of the others, each for about as
 * many groups. */
static node_id find_successor(const struct control *control,
                              const struct replica *replica,
                              const struct cluster_members *replicas)
{
    node_id able[CLUSTER_REPLICAS_MAX];
    size_t count = 0;
    for (size_t i = 0; i < replicas->count; i++) {
        if (can_lead(control, replica, replicas->nodes[i])) {
            able[count++] = replicas->nodes[i];
        }
    }
    if (count == 0) {
        return NODE_NONE;
    }
    return able[0] == replicas->nodes[0] ? able[0] : able[replica->group % count];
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
        return find_successor(control, replica, &shard->replicas);
    }
    *out_backoff = &BY_PREFERENCE;
    const bool is_due =
        control->ctx->now_ms >= transfer->led_since_ms + control->ctx->options.prefer_after_ms;
    const node_id preferred = shard->replicas.nodes[0];
    return pinned == NODE_NONE && is_due && can_lead(control, replica, preferred) ? preferred
                                                                                  : NODE_NONE;
}

/* What earlier attempts came to says nothing about a new wish of the map. */
static void forget_old_attempts(struct leader_transfer *transfer,
                                const struct node_context *ctx,
                                const struct cluster_shard *shard)
{
    const struct cluster_node *self = cluster_map_node(ctx->view.map, ctx->self);
    const uint64_t version =
        self != NULL && self->changed > shard->changed ? self->changed : shard->changed;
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
    if (control->ctx->now_ms < transfer->next_at_ms ||
        control->ctx->now_ms < control->ctx->log_due_ms + control->ctx->options.election_max_ms) {
        return false;
    }
    const struct backoff *backoff = NULL;
    const node_id target = choose_target(control, transfer, replica, shard, &backoff);
    if (target == NODE_NONE) {
        return false;
    }
    Q_MARK_IF(LEADER_FOLLOWS_OPERATOR, backoff == &BY_OPERATOR);
    back_off(transfer, backoff, control->ctx->now_ms);
    log_event(LOG_INFO, "hand_over", "group=%u to=%u", replica->group, target);
    node_transfer(control->groups, replica->group, target);
    return true;
}
