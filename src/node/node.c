/* Builds a node from its parts, and frees it. */
#include "node/node.h"

#include "base/os/heap.h"
#include "node/background/bulk_scan.h"
#include "node/background/preload.h"
#include "node/context/context.h"
#include "node/control/backup/backup_snapshot.h"
#include "node/control/backup/log_feed.h"
#include "node/control/control.h"
#include "node/control/membership/join/join_handler.h"
#include "node/control/membership/join/joining.h"
#include "node/control/membership/master_driver.h"
#include "node/control/membership/policy.h"
#include "node/events.h"
#include "node/leaderless/rounds/retry.h"
#include "node/leaderless/shards.h"
#include "node/links/peer_health.h"
#include "node/links/peers.h"
#include "node/raft/checksum/checksum.h"
#include "node/raft/driver/driver.h"
#include "node/raft/snapshot/snapshot.h"
#include "node/router/forward/forward_check.h"
#include "node/router/lifecycle.h"
#include "node/router/map/map_change.h"
#include "node/router/scan/census.h"
#include "node/router/scan/scan_snapshot.h"

int node_start(const struct node_options *options,
               const struct env *env,
               struct node **out_node,
               char *error,
               size_t error_size)
{
    struct node *node = heap_alloc(sizeof *node);
    node->ctx = node_context_new(options, env);
    node->ctx->pacer = pacer_new(node->ctx);
    node->ctx->scans = bulk_scans_new(node->ctx);
    node->ctx->preload = preload_new(node->ctx);
    node->links = links_new(node->ctx, node_links_events(node));
    node->groups = groups_new(node->ctx, node->links, node_groups_events(node));
    node->router = router_new(node->ctx, node->links, node->groups);
    node->leaderless = leaderless_shards_new(node->ctx, node->links, node->groups, node->router);
    node->control =
        control_new(node->ctx, node->links, node->groups, node->router, node->leaderless);
    const int err = control_start(node->control, error, error_size);
    if (err != Q_OK) {
        node_free(node);
        return err;
    }
    *out_node = node;
    return Q_OK;
}

void node_prepare_stop(struct node *node)
{
    if (!peer_is_stopping(node->links, node->ctx->self)) {
        links_begin_stop(node->links);
        router_announce_stop(node->router);
    }
    node_abstain(node->groups);
}

void node_free(struct node *node)
{
    if (node == NULL) {
        return;
    }
    joining_stop(node->control);
    join_handler_stop(node->control);
    retry_stop(node->leaderless);
    requests_stop(node->router);
    censuses_stop(node->router);
    map_change_stop(node->router);
    policy_stop(node->control);
    planner_driver_stop(node->control);
    master_driver_stop(node->control);
    backup_snapshots_stop(node->control);
    log_feed_stop(node->control);
    scan_snapshots_stop(node->router);
    snapshot_send_stop(node->groups);
    snapshot_receive_stop(node->groups);
    checksum_stop(node->groups);
    leaderless_shards_stop(node->leaderless);

    control_free(node->control);
    links_free(node->links); /* First: peers are linked into lists of the parts freed below. */
    leaderless_shards_free(node->leaderless);
    router_free(node->router);
    groups_free(node->groups);
    preload_free(node->ctx->preload);
    bulk_scans_free(node->ctx->scans);
    pacer_free(node->ctx->pacer);
    node_context_free(node->ctx);
    heap_free(node);
}

void node_set_maxmemory(struct node *node, uint64_t bytes)
{
    node->ctx->maxmemory = bytes;
}
