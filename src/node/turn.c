/* One turn of the node's loop, and when the next one is due. */
#include "base/mark.h"
#include "base/os/log.h"
#include "node/context/context.h"
#include "node/control/backup/cut.h"
#include "node/control/health/reachability.h"
#include "node/control/health/sight.h"
#include "node/control/lifecycle/lifecycle.h"
#include "node/control/map/map_exchange.h"
#include "node/control/map/root.h"
#include "node/control/membership/about.h"
#include "node/control/membership/claims.h"
#include "node/control/membership/hosting.h"
#include "node/control/membership/joining.h"
#include "node/control/membership/map_rebuild.h"
#include "node/control/membership/membership.h"
#include "node/control/rebalance/placing.h"
#include "node/control/rebalance/planning.h"
#include "node/control/rebalance/resharding.h"
#include "node/control/rebalance/seating.h"
#include "node/leaderless/copies.h"
#include "node/leaderless/copy_status.h"
#include "node/leaderless/hints/hints.h"
#include "node/links/broadcast.h"
#include "node/links/cluster_clock.h"
#include "node/links/strangers.h"
#include "node/links/upgrade.h"
#include "node/raft/checksum.h"
#include "node/raft/disk_space.h"
#include "node/raft/fence.h"
#include "node/raft/gathering.h"
#include "node/raft/groups.h"
#include "node/raft/liveness.h"
#include "node/raft/maintenance.h"
#include "node/raft/replica.h"
#include "node/raft/resume_driver.h"
#include "node/router/blocking/blocking.h"
#include "node/router/map_change.h"
#include "node/router/requests.h"
#include "node/router/scripting.h"

/* The map has just been stored: the groups can start, from an empty log. */
static void start_groups(struct node *node)
{
    struct recovery *recovery = recovery_empty();
    char error[256] = "";
    const int err = groups_start(node, recovery, error, sizeof error);
    recovery_free(recovery);
    if (err != Q_OK) {
        node_fail(node, err, "%s", error);
        return;
    }
    log_event(LOG_INFO, "cluster_formed", "cluster=%016llx node=%u nodes=%zu",
              (unsigned long long)node_cluster_id(node), node->self, node->list.count);
}

/* Periodic work of a subsystem, and when it is next due; either may be NULL. */
struct task {
    void (*tick)(struct node *node);
    uint64_t (*deadline)(const struct node *node);
};

static uint64_t installing_deadline(const struct node *node)
{
    return snapshot_installs_any(node) ? node->now_ms + 1 : UINT64_MAX;
}

/* These run with or without a cluster, first in a turn. */
static const struct task MEMBERSHIP_TASKS[] = {
    {boot_driver_tick, boot_driver_deadline},
    {joining_tick, joining_deadline},
    {hosting_tick, hosting_deadline},
    {strangers_tick, strangers_deadline},
};

/* These run once the node has its cluster. */
static const struct task MEMBER_TASKS[] = {
    {cluster_clock_tick, cluster_clock_deadline},
    {resume_driver_tick, resume_driver_deadline},
    {liveness_tick, liveness_deadline},
    {sight_tick, sight_deadline},
    {reachability_tick, reachability_deadline},
    {disk_space_tick, disk_space_deadline},
    {schedule_tick, schedule_deadline},
    {snapshot_receive_tick, installing_deadline},
    {snapshot_send_tick, snapshot_send_deadline},
    {about_tick, about_next_deadline},
    {claims_tick, claims_deadline},
    {map_tick, map_deadline},
    {upgrade_turn, upgrade_deadline},
    {counting_step, NULL},
    {cuts_turn, cuts_deadline},
    {scan_snapshots_turn, scan_snapshots_deadline},
    {checksum_turn, checksum_deadline},
    {fence_turn, fence_deadline},
    {placing_turn, placing_deadline},
    {resharding_turn, resharding_deadline},
    {planning_turn, planning_deadline},
    {own_keyspace_turn, own_keyspace_deadline},
    {retire_tick, retire_deadline},
    {map_rebuild_turn, map_rebuild_deadline},
    {copies_turn, copies_deadline},
    {hints_turn, hints_deadline},
    {broadcasts_turn, broadcasts_deadline},
    {NULL, gathering_deadline},  /* It ticks before the head start. */
    {NULL, compaction_deadline}, /* It ticks last in the turn. */
};

/* Requests may wait for a cluster, so these always run. */
static const struct task REQUEST_TASKS[] = {
    {map_change_turn, map_change_deadline}, {seating_turn, seating_deadline},
    {elsewhere_turn, elsewhere_deadline},   {blocking_turn, blocking_deadline},
    {requests_tick, requests_deadline},
};

#define TASKS(table) (table), sizeof(table) / sizeof(table)[0]

static void run_tasks(struct node *node, const struct task *tasks, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (tasks[i].tick != NULL) {
            tasks[i].tick(node);
        }
    }
}

/* The earliest deadline of the tasks, or `at_ms` if that is earlier. */
static uint64_t earliest(const struct node *node,
                         const struct task *tasks,
                         size_t count,
                         uint64_t at_ms)
{
    for (size_t i = 0; i < count; i++) {
        const uint64_t due_ms = tasks[i].deadline != NULL ? tasks[i].deadline(node) : UINT64_MAX;
        at_ms = due_ms < at_ms ? due_ms : at_ms;
    }
    return at_ms;
}

static void start_log(struct node *node)
{
    if (node->failure == Q_OK && wal_job_begin(node->wal)) {
        const uint64_t size = wal_appended(node->wal) - wal_durable(node->wal);
        if (size >= LOG_WRITE_LARGE) {
            node->log_due_ms = node->now_ms + size / LOG_BYTES_PER_MS_MIN;
        }
        node->env->log_start(node->env->context);
    }
}

/* The next commit waits for disks and network, not for the last one to be applied: they get their
 * work first, and do it during the rest of the turn (decision 0038). */
static void give_head_start(struct node *node)
{
    schedule_collect_output(node);
    if (node->failure == Q_OK) {
        raft_batches_send(node);
        start_log(node);
        node->env->flush(node->env->context);
    }
}

/* When a leader next has an entry of its own to propose. */
static uint64_t proposal_deadline(struct replica *replica)
{
    const uint64_t expiring_ms = expiring_deadline(replica);
    const uint64_t maintenance_ms = maintenance_deadline(replica);
    return expiring_ms < maintenance_ms ? expiring_ms : maintenance_ms;
}

/* Does what the touched replicas want, in the order in which they were touched; when the time is
 * up, the others first in the next turn. */
static void collect(struct node *node)
{
    bool in_time = true;
    while (schedule_has_work(node) && map_rebuild_holds_raft(node)) {
        (void)schedule_take(node); /* All are touched again when the hold ends. */
    }
    while (in_time && node->failure == Q_OK && schedule_has_work(node)) {
        struct replica *replica = schedule_take(node);
        replica_tick(replica);
        expiring_turn(replica);
        maintenance_turn(replica);
        leasing_turn(replica);
        requests_go_on_reading(replica);
        in_time = replica_collect(replica) && !node_has_read_enough(node);
        replica_schedule(replica,
                         replica_is_running(replica) ? proposal_deadline(replica) : UINT64_MAX);
    }
    if (node->failure == Q_OK) {
        raft_batches_send(node);
    }
}

static void run_turn(struct node *node)
{
    node->now_ms = node->env->monotonic_ms(node->env->context);
    requests_begin_turn(node);
    gathering_turn(node);
    if (schedule_has_work(node) && !map_rebuild_holds_raft(node)) {
        give_head_start(node);
    }
    if (node->failure != Q_OK) {
        return;
    }
    run_tasks(node, TASKS(MEMBERSHIP_TASKS));
    if (!node->booted && node->identity.cluster_id != 0 && node->failure == Q_OK) {
        start_groups(node);
    }
    if (node->booted && node->failure == Q_OK) {
        run_tasks(node, TASKS(MEMBER_TASKS));
    }
    run_tasks(node, TASKS(REQUEST_TASKS));
    collect(node);
    if (node->failure == Q_OK && !map_rebuild_holds_raft(node)) {
        root_turn(node);
    }
    if (node->failure == Q_OK) {
        compaction_tick(node);
    }
    start_log(node);
}

void node_turn(struct node *node)
{
    scripting_begin_turn(node);
    run_turn(node);
    scripting_end_turn(node);
    seating_end_own_removal(node);
}

uint64_t node_next_deadline(const struct node *node)
{
    if (node->failure != Q_OK) {
        return UINT64_MAX; /* A turn does nothing any more: no time is worth waking for. */
    }
    if (schedule_has_work(node) || requests_have_work(node)) {
        return node->now_ms;
    }
    uint64_t at_ms = earliest(node, TASKS(MEMBERSHIP_TASKS), UINT64_MAX);
    at_ms = earliest(node, TASKS(REQUEST_TASKS), at_ms);
    return node->booted ? earliest(node, TASKS(MEMBER_TASKS), at_ms) : at_ms;
}

void node_log_done(struct node *node, int result)
{
    node->now_ms = node->env->monotonic_ms(node->env->context);
    wal_job_end(node->wal, result);
    if (result != Q_OK) {
        Q_MARK_IF(NODE_LOG_IO_ERROR, result == Q_EIO);
        Q_MARK_IF(NODE_LOG_NO_SPACE, result == Q_ENOSPC);
        node_fail(node, result,
                  "writing the log failed (write or fdatasync below wal/; the kernel log may say "
                  "more); nothing more can be acknowledged");
        return;
    }
    schedule_log_done(node);
    copies_log_done(node);
    hints_log_done(node);
    raft_batches_send(node);
}
