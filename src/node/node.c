/* Builds a node from its subsystems, connects their events, and frees it. */
#include "base/os/heap.h"
#include "base/os/pages.h"
#include "node/context/context.h"
#include "node/control/backup/cut.h"
#include "node/control/disaster/rescued.h"
#include "node/control/health/sight.h"
#include "node/control/lifecycle/lifecycle.h"
#include "node/control/map/events.h"
#include "node/control/map/root.h"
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
#include "node/leaderless/rounds/rounds.h"
#include "node/links/broadcast.h"
#include "node/links/peers.h"
#include "node/links/upgrade.h"
#include "node/raft/checksum.h"
#include "node/raft/groups.h"
#include "node/raft/liveness.h"
#include "node/router/attached_reads.h"
#include "node/router/blocking/blocking.h"
#include "node/router/fetching.h"
#include "node/router/map_change.h"
#include "node/router/requests.h"

/* ---- events from below, and who gets them ---- */

static void peer_removed(struct node *node, struct peer *peer)
{
    liveness_renewed(node, peer);
    forward_peer_lost(node, peer->id); /* Nobody will answer what it was asked. */
}

static bool entry_due(struct replica *replica,
                      raft_index index,
                      const struct raft_entry *entry,
                      struct buf *replies)
{
    blocking_entry_due(replica, index, entry);
    return replica->node->failure == Q_OK && attached_reads_serve(replica, index, entry, replies);
}

static void entry_applied(struct replica *replica,
                          raft_index index,
                          raft_term term,
                          size_t reply_start)
{
    requests_applied(replica, index, term, reply_start);
    blocking_entry_applied(replica, index);
}

static void state_advanced(struct replica *replica)
{
    requests_serve_ready(replica);
    expiring_applied(replica);
    blocking_serve(replica->node);
}

static void role_changed(struct replica *replica)
{
    requests_role_changed(replica);
    blocking_replica_changed(replica, false);
    placing_role_changed(replica);
    resharding_look(replica);
}

static void map_changed(struct node *node)
{
    char error[512];
    const int err = identity_check_map(node, error, sizeof error);
    if (err != Q_OK) {
        node_fail(node, err, "%s", error);
        return;
    }
    groups_follow_map(node);
    placing_follow_map(node);
    resharding_follow_map(node);
    events_follow_map(node);
}

static const struct node_hooks NODE_HOOKS = {
    .peer_removed = peer_removed,
    .clock_changed = schedule_touch_leaders,
    .time_settled = requests_retry_parked,
    .entry_due = entry_due,
    .entries_logged = fetching_warm_entries,
    .entry_applied = entry_applied,
    .batch_committed = requests_deliver,
    .state_advanced = state_advanced,
    .replica_acknowledged = expiring_applied,
    .reads_confirmed = requests_reads_confirmed,
    .role_changed = role_changed,
    .replica_fenced = requests_fenced,
    .snapshot_installed = requests_jumped,
    .map_changed = map_changed,
    .takes_part = node_takes_part,
    .ask_receiver = node_ask_receiver,
};

/* ---- life cycle ---- */

static struct node *node_new(const struct node_options *options, const struct env *env)
{
    struct node *node = heap_alloc(sizeof *node);
    node->options = *options;
    if (node->options.shard_count == 0) {
        node->options.shard_count = 1;
    }
    if (node->options.version_max == 0) {
        node->options.version_max = CLUSTER_VERSION_MAX;
    }
    node->env = env;
    node->files = env->files;
    node->engine = env->engine;
    node->now_ms = env->monotonic_ms(env->context);
    prng_init(&node->prng, options->seed);
    node->args = pages_new(REQUEST_ARGS_MAX * sizeof *node->args);
    node->shared.args = node->args;
    list_init(&node->shared.tables);
    node->started_at_ms = node->now_ms;
    view_init(&node->view);
    node->hooks = &NODE_HOOKS;
    node->leaderless = &LEADERLESS_OPS;
    peering_init(node);
    groups_init(node);
    requests_init(node);
    metadata_init(node);
    copies_init(node);
    health_init(node);
    rebalance_init(node);
    lifecycle_init(node);
    membership_init(node);
    broadcasts_init(node);
    return node;
}

int node_start(const struct node_options *options,
               const struct env *env,
               struct node **out_node,
               char *error,
               size_t error_size)
{
    struct node *node = node_new(options, env);
    struct recovery *recovery = NULL;
    int err = upgrade_start(node, error, error_size);
    if (err == Q_OK) {
        err = rescued_load(node, error, error_size);
    }
    if (err == Q_OK) {
        err = boot_driver_start(node, error, error_size);
    }
    if (err == Q_OK) {
        err = map_rebuild_start(node, error, error_size);
    }
    if (err == Q_OK) {
        err = claims_start(node, error, error_size);
    }
    if (err == Q_OK) {
        err = groups_open(node, error, error_size);
    }
    if (err == Q_OK) {
        err = snapshot_recover(node, error, error_size);
    }
    if (err == Q_OK) {
        err = recovery_open_log(node, &recovery, error, error_size);
    }
    if (err == Q_OK && node->identity.cluster_id != 0) {
        err = groups_start(node, recovery, error, error_size);
    } else if (err == Q_OK) {
        err = recovery_expect_nothing(recovery, error, error_size);
    }
    recovery_free(recovery);
    if (err != Q_OK) {
        node_free(node);
        return err;
    }
    *out_node = node;
    return Q_OK;
}

void node_free(struct node *node)
{
    if (node == NULL) {
        return;
    }
    joining_stop(node);
    hosting_stop(node);
    requests_stop(node);
    map_change_stop(node);
    seating_stop(node);
    planning_stop(node);
    own_keyspace_stop(node);
    cuts_stop(node);
    scan_snapshots_stop(node);
    snapshot_send_stop(node);
    snapshot_receive_stop(node);
    checksum_stop(node);
    copies_stop(node);
    lifecycle_deinit(node);
    wal_close(node->wal);

    broadcasts_deinit(node);
    membership_deinit(node);
    rescued_free(node);
    rebalance_deinit(node);
    health_deinit(node);
    peering_deinit(node); /* Peers are in lists of the subsystems that follow. */
    copies_deinit(node);
    metadata_deinit(node);
    requests_deinit(node);
    groups_deinit(node);
    view_deinit(&node->view);
    machine_scratch_deinit(&node->machine_scratch);
    buf_deinit(&node->scratch);
    pages_free(node->args, REQUEST_ARGS_MAX * sizeof *node->args);
    heap_free(node);
}
