/* Runs one turn (event loop iteration) of a node, and computes when the next one is due. */
#include "base/mark.h"
#include "base/min_max.h"
#include "base/os/log.h"
#include "node/background/bulk_scan.h"
#include "node/background/preload.h"
#include "node/context/context.h"
#include "node/control/backup/backup_snapshot.h"
#include "node/control/backup/log_feed.h"
#include "node/control/disaster/excluded_nodes.h"
#include "node/control/disaster/witnessed.h"
#include "node/control/health/local_status.h"
#include "node/control/health/reachability.h"
#include "node/control/health/replica_health.h"
#include "node/control/lifecycle/cut_log.h"
#include "node/control/lifecycle/lifecycle.h"
#include "node/control/lifecycle/replica_drop.h"
#include "node/control/map/handover.h"
#include "node/control/map/map_exchange.h"
#include "node/control/map/map_group.h"
#include "node/control/map/removal.h"
#include "node/control/membership/advertise.h"
#include "node/control/membership/boot/auto_join.h"
#include "node/control/membership/epoch_fence.h"
#include "node/control/membership/join/join_handler.h"
#include "node/control/membership/join/joining.h"
#include "node/control/membership/map_fork.h"
#include "node/control/membership/master_driver.h"
#include "node/control/membership/membership.h"
#include "node/control/membership/old_data/finalize.h"
#include "node/control/membership/policy.h"
#include "node/control/membership/set_aside.h"
#include "node/control/membership/split_brain.h"
#include "node/control/rebalance/planner_driver.h"
#include "node/control/rebalance/reconfiguration.h"
#include "node/control/rebalance/resharding.h"
#include "node/groups/disk_space.h"
#include "node/leaderless/hints/hints.h"
#include "node/leaderless/inspect/replica_status.h"
#include "node/leaderless/rounds/retry.h"
#include "node/leaderless/shards.h"
#include "node/links/broadcast.h"
#include "node/links/cluster_clock.h"
#include "node/links/nonmembers.h"
#include "node/links/pieces.h"
#include "node/links/upgrade.h"
#include "node/memory_turn.h"
#include "node/node.h"
#include "node/raft/apply/layout_migration.h"
#include "node/raft/apply/memory_limits.h"
#include "node/raft/checksum/checksum.h"
#include "node/raft/checksum/quarantine.h"
#include "node/raft/driver/driver.h"
#include "node/raft/eviction/eviction.h"
#include "node/raft/eviction/victims.h"
#include "node/raft/leader_notices.h"
#include "node/raft/liveness.h"
#include "node/raft/log/append_batching.h"
#include "node/raft/log/archive_holds.h"
#include "node/raft/log/group_commit.h"
#include "node/raft/log/log_sender.h"
#include "node/raft/replica.h"
#include "node/raft/rollback_driver.h"
#include "node/raft/snapshot/snapshot.h"
#include "node/router/blocking/blocking.h"
#include "node/router/dispatch/dispatch.h"
#include "node/router/engine/raft_engine.h"
#include "node/router/forward/forwarding.h"
#include "node/router/forward/large_replies.h"
#include "node/router/key_stats/hit_counts.h"
#include "node/router/key_stats/key_stats.h"
#include "node/router/lifecycle.h"
#include "node/router/long_runs/long_runs.h"
#include "node/router/map/map_change.h"
#include "node/router/read/time_tick.h"
#include "node/router/request/pipeline_lanes.h"
#include "node/router/request/requests.h"
#include "node/router/scan/census.h"
#include "node/router/scan/scan_snapshot.h"
#include "node/router/scripts/scripting.h"

/* Starts the groups from an empty log, once the first cluster map has been stored. */
static void start_groups(struct node *node)
{
    struct startup *startup = startup_empty();
    char error[512] = "";
    const int err = lifecycle_start(node->control, startup, error, sizeof error);
    startup_free(startup);
    if (err != Q_OK) {
        node_fail(node->ctx, err, "%s", error);
        return;
    }
    log_event(LOG_INFO, "cluster_formed", "cluster=%016llx node=%u nodes=%zu",
              (unsigned long long)node_cluster_id(node->ctx), node->ctx->self,
              node->ctx->list.count);
}

/* Periodic work, in the order in which it runs. Each row has a part, its function that does the
 * work, and its function that says when the work is next due. */

/* Tasks that run first in a turn, with or without a cluster. */
#define MEMBERSHIP_TASKS(X)                                                                        \
    X(control, boot_driver_tick, boot_driver_deadline)                                             \
    X(control, set_aside_tick, set_aside_deadline)                                                 \
    X(control, handover_tick, handover_deadline)                                                   \
    X(control, joining_tick, joining_deadline)                                                     \
    X(control, auto_join_tick, auto_join_deadline)                                                 \
    X(control, join_handler_tick, join_handler_deadline)                                           \
    X(links, nonmembers_tick, nonmembers_deadline)

/* Tasks that run once the node knows its cluster. Those marked with P change the placement, and
 * wait while the map is old (context/old_data/old_map.h). */
#define MEMBER_TASKS(X, P)                                                                         \
    X(links, cluster_clock_tick, cluster_clock_deadline)                                           \
    X(groups, rollback_driver_tick, rollback_driver_deadline)                                      \
    X(groups, liveness_tick, liveness_deadline)                                                    \
    X(control, peer_ping_tick, peer_ping_deadline)                                                 \
    X(control, reachability_tick, reachability_deadline)                                           \
    X(control, replica_health_tick, replica_health_deadline)                                       \
    X(groups, disk_watch_tick, disk_space_deadline)                                                \
    X(groups, eviction_turn, eviction_deadline)                                                    \
    X(groups, memory_limits_tick, memory_limits_deadline)                                          \
    X(groups, leader_notices_tick, leader_notices_deadline)                                        \
    X(groups, schedule_tick, schedule_deadline)                                                    \
    X(groups, snapshot_receive_tick, snapshot_receive_deadline)                                    \
    X(groups, snapshot_send_tick, snapshot_send_deadline)                                          \
    X(control, advertise_tick, advertise_next_deadline)                                            \
    X(control, split_brain_tick, split_brain_deadline)                                             \
    X(control, excluded_nodes_tick, excluded_nodes_deadline)                                       \
    X(control, witnessed_tick, witnessed_deadline)                                                 \
    X(control, map_fork_tick, map_fork_deadline)                                                   \
    X(control, map_tick, map_deadline)                                                             \
    X(control, awaited_tick, awaited_deadline)                                                     \
    X(links, upgrade_turn, upgrade_deadline)                                                       \
    X(control, old_map_finalize_tick, old_map_finalize_deadline)                                   \
    X(router, hit_counts_tick, hit_counts_deadline)                                                \
    X(router, largest_keys_turn, largest_keys_deadline)                                            \
    X(control, log_feed_turn, log_feed_deadline)                                                   \
    X(groups, archive_holds_tick, archive_holds_deadline)                                          \
    X(control, backup_snapshots_turn, backup_snapshots_deadline)                                   \
    X(router, scan_snapshots_turn, scan_snapshots_deadline)                                        \
    X(ctx, preload_turn, preload_deadline)                                                         \
    X(groups, victims_turn, victims_deadline)                                                      \
    X(groups, checksum_turn, checksum_deadline)                                                    \
    X(groups, quarantine_turn, quarantine_deadline)                                                \
    X(control, reconfig_turn, reconfig_deadline)                                                   \
    P(control, resharding_turn, resharding_deadline)                                               \
    P(control, planner_driver_turn, planner_driver_deadline)                                       \
    P(control, master_driver_turn, master_driver_deadline)                                         \
    X(control, replica_drop_tick, replica_drop_deadline)                                           \
    X(control, retire_tick, retire_deadline)                                                       \
    X(control, cut_log_tick, cut_log_deadline)                                                     \
    X(links, pieces_turn, pieces_deadline)                                                         \
    X(router, large_replies_turn, large_replies_deadline)                                          \
    X(leaderless, leaderless_shards_turn, leaderless_shards_deadline)                              \
    X(leaderless, hints_turn, hints_deadline)                                                      \
    X(links, broadcasts_turn, broadcasts_deadline)

/* Tasks that always run, because requests may be waiting for a cluster to form. */
#define REQUEST_TASKS(X)                                                                           \
    X(router, map_change_turn, map_change_deadline)                                                \
    X(control, policy_turn, policy_deadline)                                                       \
    X(router, redirect_turn, redirect_deadline)                                                    \
    X(router, censuses_turn, censuses_deadline)                                                    \
    X(router, blocking_turn, blocking_deadline)                                                    \
    X(router, long_runs_turn, long_runs_deadline)                                                  \
    X(router, requests_tick, requests_deadline)                                                    \
    X(leaderless, retry_turn, retry_deadline)

/* All that a stopped node does (control/disaster/failover.h). */
#define STOPPED_TASKS(X)                                                                           \
    X(links, nonmembers_tick, nonmembers_deadline)                                                 \
    X(groups, rollback_driver_tick, rollback_driver_deadline)                                      \
    X(control, advertise_tick, advertise_next_deadline)                                            \
    REQUEST_TASKS(X)

/* All that a leaving node does (control/map/removal.h). */
#define LEAVING_TASKS(X)                                                                           \
    X(links, nonmembers_tick, nonmembers_deadline)                                                 \
    X(router, requests_tick, requests_deadline)                                                    \
    X(control, handover_tick, handover_deadline)                                                   \
    X(control, removal_tick, removal_deadline)

#define RUN(part, work, deadline)           work(node->part);
#define NOTE_DEADLINE(part, work, deadline) at_ms = min_u64(at_ms, deadline(node->part));
#define RUN_UNLESS_OLD(part, work, deadline)                                                       \
    if (!node->ctx->has_old_map) {                                                                 \
        RUN(part, work, deadline)                                                                  \
    }
#define NOTE_UNLESS_OLD(part, work, deadline)                                                      \
    if (!node->ctx->has_old_map) {                                                                 \
        NOTE_DEADLINE(part, work, deadline)                                                        \
    }

/* Bulk scans finish before the tasks and start after them, so that a background job can take the
 * result of one slice and start the next within one turn. */
static void run_member_tasks(struct node *node)
{
    bulk_scans_finish(node->ctx->scans);
    if (node->ctx->failure != Q_OK) {
        return;
    }
    MEMBER_TASKS(RUN, RUN_UNLESS_OLD)
    if (bulk_scans_deadline(node->ctx->scans) != UINT64_MAX) {
        if (requests_load(node->router).count > 0) {
            pacer_note_requests(node->ctx->pacer);
        }
        bulk_scans_start(node->ctx->scans);
    }
}

static void start_log(struct node *node)
{
    struct node_context *ctx = node->ctx;
    if (ctx->failure == Q_OK && !group_commit_holds_log(node->groups) && wal_job_begin(ctx->wal)) {
        const uint64_t size = wal_appended(ctx->wal) - wal_durable(ctx->wal);
        if (size >= LOG_WRITE_LARGE) {
            ctx->log_due_ms = ctx->now_ms + size / LOG_BYTES_PER_MS_MIN;
        }
        ctx->env->log_start(ctx->env->context);
    }
}

/* Starts the log write and sends messages before entries are applied, so that disk and network work
 * on the next commit during the rest of the turn (decision 0087). */
static void give_head_start(struct node *node)
{
    schedule_collect_output(node->groups);
    if (node->ctx->failure == Q_OK) {
        raft_batches_send(node->groups);
        start_log(node);
        node->ctx->env->flush(node->ctx->env->context);
    }
}

/* Returns when a leader next has an internal entry to propose: a time tick or a layout migration
 * step. */
static uint64_t proposal_deadline(struct router *router, struct replica *replica)
{
    const uint64_t expiring_ms = time_tick_deadline(router, replica);
    const uint64_t maintenance_ms = layout_migration_deadline(replica);
    return min_u64(expiring_ms, maintenance_ms);
}

/* Returns whether any replica is "touched", that is, queued because it has work. Waiting requests
 * are routed first. When the queue is empty, batched appends that are due are released, which
 * queues their leaders again. */
static bool find_work(struct node *node)
{
    requests_dispatch(node->router);
    if (!schedule_has_work(node->groups) && !epoch_fence_holds_raft(node->control)) {
        append_batching_release(node->groups);
    }
    return schedule_has_work(node->groups);
}

/* Carries out the effects of the touched replicas, in the order in which they were touched. Those
 * left when the time is up go first in the next turn. */
static void collect_output(struct node *node)
{
    bool in_time = true;
    while (schedule_has_work(node->groups) && epoch_fence_holds_raft(node->control)) {
        (void)schedule_take(node->groups); /* All replicas are touched again when Raft resumes. */
    }
    while (in_time && node->ctx->failure == Q_OK && find_work(node)) {
        struct replica *replica = schedule_take(node->groups);
        replica_tick(replica);
        time_tick_turn(node->router, replica);
        layout_migration_turn(replica);
        lease_read_turn(replica);
        requests_continue_reads(node->router, replica);
        in_time = replica_collect(replica) && !router_has_read_enough(node->router);
        eviction_follow_replica(replica);
        replica_schedule(replica, replica_is_running(replica)
                                      ? proposal_deadline(node->router, replica)
                                      : UINT64_MAX);
    }
    requests_dispatch(node->router);
    if (node->ctx->failure == Q_OK) {
        raft_batches_send(node->groups);
    }
}

static void run_turn(struct node *node)
{
    node->ctx->now_ms = node->ctx->env->monotonic_ms(node->ctx->env->context);
    requests_begin_turn(node->router);
    if (node->ctx->is_leaving) {
        LEAVING_TASKS(RUN)
        return;
    }
    if (node->ctx->is_stopped_for_failover) {
        STOPPED_TASKS(RUN)
        return;
    }
    append_batching_note_touched(node->groups);
    group_commit_turn(node->groups);
    append_batching_release(node->groups);
    if (schedule_has_work(node->groups) && !epoch_fence_holds_raft(node->control)) {
        give_head_start(node);
    }
    if (node->ctx->failure != Q_OK) {
        return;
    }
    MEMBERSHIP_TASKS(RUN)
    if (!node->ctx->booted && node->ctx->identity.cluster_id != 0 && node->ctx->failure == Q_OK) {
        start_groups(node);
    }
    if (node->ctx->booted && node->ctx->failure == Q_OK) {
        run_member_tasks(node);
    }
    REQUEST_TASKS(RUN)
    if (node->ctx->booted) {
        epoch_fence_turn(node->control);
    }
    collect_output(node);
    if (node->ctx->failure == Q_OK && !epoch_fence_holds_raft(node->control)) {
        map_group_turn(node->control);
    }
    if (node->ctx->failure == Q_OK) {
        log_compaction_tick(node->control);
        log_sender_turn(node->groups);
    }
    node_memory_turn(node);
    start_log(node);
}

void node_turn(struct node *node)
{
    scripting_begin_turn(node->router);
    run_turn(node);
    requests_dispatch(node->router);
    scripting_end_turn(node->router);
    forwarding_end_turn(node->router);
    if (node->ctx->failure != Q_OK) {
        policy_failed(node->control);
    }
}

uint64_t node_next_deadline(const struct node *node)
{
    if (node->ctx->failure != Q_OK) {
        return UINT64_MAX; /* A failed node has no work. */
    }
    const bool is_stopped = node_stop_reason(node->ctx) != NULL;
    if ((schedule_has_work(node->groups) && !is_stopped) || requests_have_work(node->router)) {
        return node->ctx->now_ms;
    }
    uint64_t at_ms = UINT64_MAX;
    if (node->ctx->is_leaving) {
        LEAVING_TASKS(NOTE_DEADLINE)
        return at_ms;
    }
    if (is_stopped) {
        STOPPED_TASKS(NOTE_DEADLINE)
        return at_ms;
    }
    at_ms = node_memory_deadline(node);
    MEMBERSHIP_TASKS(NOTE_DEADLINE)
    REQUEST_TASKS(NOTE_DEADLINE)
    if (node->ctx->booted) {
        MEMBER_TASKS(NOTE_DEADLINE, NOTE_UNLESS_OLD)
        at_ms = min_u64(at_ms, bulk_scans_deadline(node->ctx->scans));
        at_ms = min_u64(at_ms, append_batching_deadline(node->groups));
        at_ms = min_u64(at_ms, group_commit_deadline(node->groups));
        at_ms = min_u64(at_ms, log_compaction_deadline(node->control));
    }
    return at_ms;
}

void node_log_done(struct node *node, int result)
{
    node->ctx->now_ms = node->ctx->env->monotonic_ms(node->ctx->env->context);
    wal_job_end(node->ctx->wal, result);
    if (result != Q_OK) {
        Q_MARK_IF(NODE_LOG_IO_ERROR, result == Q_EIO);
        Q_MARK_IF(NODE_LOG_NO_SPACE, result == Q_ENOSPC);
        node_fail(node->ctx, result,
                  "writing the log failed (write or fdatasync below wal/; the kernel log may say "
                  "more); nothing more can be acknowledged");
        return;
    }
    schedule_log_done(node->groups);
    leaderless_shards_log_done(node->leaderless);
    hints_log_done(node->leaderless);
    raft_batches_send(node->groups);
}
