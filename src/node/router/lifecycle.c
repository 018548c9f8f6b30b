/* Allocates and frees the router and its state of peers, shards and replicas, and passes on the
 * events that concern several features. */
#include "node/router/lifecycle.h"

#include "base/check.h"
#include "base/os/heap.h"
#include "db/blocking.h"
#include "node/links/peers.h"
#include "node/router/blocking/blocking.h"
#include "node/router/cross_shard/adapter.h"
#include "node/router/cross_shard/reservations.h"
#include "node/router/dispatch/dispatch.h"
#include "node/router/engine/raft_engine.h"
#include "node/router/forward/forwarding.h"
#include "node/router/forward/own_copy.h"
#include "node/router/key_stats/key_stats.h"
#include "node/router/long_runs/long_runs.h"
#include "node/router/map/map_change.h"
#include "node/router/read/async_read.h"
#include "node/router/read/delete_prefetch.h"
#include "node/router/request/admission.h"
#include "node/router/request/router_state.h"
#include "node/router/request/shard_state.h"
#include "node/router/scan/census.h"
#include "node/router/scan/scan_snapshot.h"
#include "node/router/scatter/gather_memory.h"
#include "node/router/scripts/long_scripts.h"
#include "node/router/scripts/scripting.h"

struct router *router_new(struct node_context *ctx, struct links *links, struct groups *groups)
{
    struct router *router = heap_alloc(sizeof *router);
    router->ctx = ctx;
    router->links = links;
    router->groups = groups;
    list_init(&router->routing);
    list_init(&router->deadlines);
    list_init(&router->counting);
    lanes_init(router);
    attached_reads_init(router);
    redirect_init(router);
    async_read_init(router);
    long_runs_init(router);
    long_scripts_init(router);
    key_stats_init(router);
    forwarding_init(router);
    gather_memory_init(router);
    scan_snapshots_init(router);
    censuses_init(router);
    map_changes_init(router);
    reservations_init(router);
    raft_engine_init(router);
    router->cross_shard = cross_shard_new(router);
    return router;
}

void router_free(struct router *router)
{
    cross_shard_free(router->cross_shard);
    reservations_deinit(router);
    forwarding_deinit(router);
    lanes_deinit(router);
    attached_reads_deinit(router);
    async_read_deinit(router);
    key_stats_deinit(router);
    scripting_free(router->scripting);
    long_runs_deinit(router);
    long_scripts_deinit(router);
    gather_memory_deinit(router);
    scan_snapshots_deinit(router);
    censuses_deinit(router);
    map_changes_deinit(router);
    raft_engine_deinit(router);
    heap_free(router);
}

void requests_begin_turn(struct router *router)
{
    router->read_bytes = 0;
    router->read_ms = 0;
    admission_trim_arguments(router->ctx);
    requests_dispatch(router);
    struct node_request *held = lanes_next_start(router);
    while (held != NULL) {
        if (held->state == REQUEST_ANSWERED) {
            own_copy_deliver(router, held);
        } else if (!cross_shard_lead_group(router, held)) {
            request_first_try(router, held);
        }
        requests_dispatch(router);
        held = lanes_next_start(router);
    }
    blocking_serve(router);
    cross_shard_turn(router->cross_shard);
    requests_dispatch(router);
}

void router_submit(struct router *router, struct node_request *request)
{
    if (request->earlier_error != ERROR_NONE) {
        request_refuse_unsubmitted(request, request->earlier_error, PIPELINE_FAILED_WRITE_TEXT);
    } else if (request->blocked == NULL || !request_may_wait(&request->request)) {
        dispatch_submit(router, request);
    } else if (dispatch_admit(router, request)) {
        blocking_submit(router, request);
    }
}

void requests_leave(struct router *router, struct replica *replica)
{
    blocking_replica_changed(router, replica, true);
    requests_on_leave(router, replica);
}

bool requests_group_gone(struct router *router, group_id group)
{
    blocking_group_gone(router, group);
    return dispatch_group_gone(router, group);
}

void requests_check(const struct router *router)
{
    request_states_check(router);
    cross_shard_check(router->cross_shard);
}

void router_set_leaderless(struct router *router,
                           const struct leaderless_ops *ops,
                           struct leaderless_shards *leaderless)
{
    router->leaderless = ops;
    router->leaderless_shards = leaderless;
}

void router_peer_added(struct peer *peer)
{
    peer->router = heap_alloc(sizeof *peer->router);
}

void router_peer_freed(struct peer *peer)
{
    heap_free(peer->router);
}

void router_peer_lost(struct router *router, node_id peer)
{
    blocking_peer_lost(router, peer);
    forward_peer_lost(router, peer);
}

void router_peer_restarted(struct peer *peer)
{
    peer->router->forwards = (struct forwards_taken){0};
    peer->router->map_forwards = (struct forwards_taken){0};
}

void router_route_added(struct route *route)
{
    route->router = heap_alloc(sizeof *route->router);
    list_init(&route->router->parked);
    list_init(&route->router->forwarded);
}

void router_route_freed(struct route *route)
{
    heap_free(route->router);
}

void router_replica_added(struct replica *replica)
{
    struct router_replica *requests = heap_alloc(sizeof *requests);
    list_init(&requests->proposed);
    list_init(&requests->completing);
    list_init(&requests->reading);
    list_init(&requests->ready);
    list_init(&requests->due_reads);
    replica->requests = requests;
}

void router_replica_freed(struct replica *replica)
{
    struct router_replica *requests = replica->requests;
    Q_CHECK(list_is_empty(&requests->proposed) && list_is_empty(&requests->completing));
    Q_CHECK(list_is_empty(&requests->reading) && list_is_empty(&requests->ready) &&
            list_is_empty(&requests->due_reads));
    delete_prefetch_free(requests->clean_ahead);
    heap_free(requests);
}
