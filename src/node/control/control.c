#include "node/control/control.h"

#include "base/os/heap.h"
#include "node/context/context.h"
#include "node/control/disaster/excluded_nodes.h"
#include "node/control/disaster/failover.h"
#include "node/control/disaster/witnessed.h"
#include "node/control/health/local_status.h"
#include "node/control/lifecycle/lifecycle.h"
#include "node/control/map/events.h"
#include "node/control/map/map_group.h"
#include "node/control/membership/membership.h"
#include "node/control/membership/policy.h"
#include "node/control/membership/split_brain.h"
#include "node/control/rebalance/planner_driver.h"
#include "node/control/rebalance/reconfiguration.h"
#include "node/control/rebalance/resharding.h"
#include "node/control/state.h"
#include "node/links/peers.h"
#include "node/links/upgrade.h"
#include "node/raft/log/archive_holds.h"
#include "node/raft/log/kept_log.h"
#include "node/raft/snapshot/snapshot.h"

static void follow_map(struct control *control)
{
    char error[512];
    const int err = identity_check_map(control->ctx, error, sizeof error);
    if (err != Q_OK) {
        node_fail(control->ctx, err, "%s", error);
        return;
    }
    lifecycle_follow_map(control);
    reconfig_follow_map(control);
    resharding_follow_map(control);
    events_follow_map(control);
}

struct control *control_new(struct node_context *ctx,
                            struct links *links,
                            struct groups *groups,
                            struct router *router,
                            struct leaderless_shards *leaderless)
{
    struct control *control = heap_alloc(sizeof *control);
    control->ctx = ctx;
    control->links = links;
    control->groups = groups;
    control->router = router;
    control->leaderless = leaderless;
    control->follow_map = follow_map;
    metadata_init(control);
    health_init(control);
    rebalance_init(control);
    lifecycle_init(control);
    membership_init(control);
    return control;
}

int control_start(struct control *control, char *error, size_t error_size)
{
    struct startup *startup = NULL;
    int err = upgrade_start(control->links, error, error_size);
    if (err == Q_OK) {
        err = excluded_nodes_load(control, error, error_size);
    }
    if (err == Q_OK) {
        err = boot_driver_start(control, error, error_size);
    }
    if (err == Q_OK) {
        err = failover_start(control, error, error_size);
    }
    if (err == Q_OK) {
        err = policy_start(control, error, error_size);
    }
    if (err == Q_OK) {
        err = split_brain_start(control, error, error_size);
    }
    if (err == Q_OK) {
        err = lifecycle_open(control, error, error_size);
    }
    if (err == Q_OK) {
        err = snapshot_recover(control->groups, error, error_size);
    }
    if (err == Q_OK) {
        err = archive_holds_load(control->groups, error, error_size);
    }
    if (err == Q_OK) {
        err = startup_open_log(control, &startup, error, error_size);
    }
    if (err == Q_OK) {
        err = kept_log_load(control->groups, error, error_size);
    }
    if (err == Q_OK && control->ctx->identity.cluster_id != 0) {
        err = lifecycle_start(control, startup, error, error_size);
    } else if (err == Q_OK) {
        err = startup_expect_nothing(startup, error, error_size);
    }
    if (err == Q_OK && control->ctx->booted) {
        witnessed_load(control);
        failover_note_start(control);
    }
    startup_free(startup);
    return err;
}

void control_free(struct control *control)
{
    lifecycle_deinit(control);
    membership_deinit(control);
    heap_free(control->rescued);
    failover_deinit(control);
    rebalance_deinit(control);
    health_deinit(control);
    metadata_deinit(control);
    heap_free(control->removal);
    heap_free(control);
}

void control_peer_added(struct peer *peer)
{
    peer->control = heap_alloc(sizeof *peer->control);
}

void control_peer_freed(struct peer *peer)
{
    buf_deinit(&peer->control->about.list);
    heap_free(peer->control->health.report.rows);
    heap_free(peer->control);
}
