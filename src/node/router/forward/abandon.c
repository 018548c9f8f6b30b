/* Gives up waiting for forwarded requests whose peer was lost, or whose shard has a new leader. */
#include "base/mark.h"
#include "node/context/context.h"
#include "node/groups/groups.h"
#include "node/links/peers.h"
#include "node/router/forward/forwarding.h"
#include "node/router/request/router_state.h"

/* Moves the selected forwards of the route to `out`. They are collected before any is handled,
 * because one that is retried may be forwarded again, and would be met a second time. */
static void collect_forwards(const struct router *router,
                             struct route *route,
                             forward_filter_fn is_selected,
                             const void *context,
                             struct list *out)
{
    list_init(out);
    struct list *link = route->router->forwarded.next;
    while (link != &route->router->forwarded) {
        struct node_request *request = LIST_ITEM(link, struct node_request, link);
        link = link->next;
        if (is_selected(router, request, context)) {
            list_remove(&request->link);
            list_append(out, &request->link);
        }
    }
}

size_t forward_abandon(struct router *router,
                       struct route *route,
                       forward_filter_fn is_lost,
                       const void *context)
{
    struct list lost;
    collect_forwards(router, route, is_lost, context, &lost);
    size_t count = 0;
    for (; !list_is_empty(&lost); count++) {
        struct node_request *request = LIST_ITEM(lost.next, struct node_request, link);
        if (request_is_write(request)) {
            Q_MARK(FORWARD_LOST_WRITE);
            request_handle_unknown(router, request);
        } else {
            Q_MARK(FORWARD_LOST_READ);
            request_retry(router, request);
        }
    }
    return count;
}

static bool was_sent_over(const struct router *router,
                          const struct node_request *request,
                          const void *peer)
{
    (void)router;
    const node_id id = *(const node_id *)peer;
    return request->forwarded_to == id || request->of_forward.via == id;
}

/* A request for one node's own data is not affected by a change of leader. */
static bool went_to_another(const struct router *router,
                            const struct node_request *request,
                            const void *leader)
{
    (void)router;
    return request->forwarded_to != *(const node_id *)leader && request->only_to == NODE_NONE;
}

void forward_peer_lost(struct router *router, node_id peer)
{
    for (size_t i = 0; i < links_peer_count(router->links); i++) {
        struct peer_path *path = &links_peer_at(router->links, i)->router->path;
        if (path->via == peer || links_peer_at(router->links, i)->id == peer) {
            path->via = NODE_NONE;
            path->works_until_ms = 0;
        }
    }
    for (size_t i = 0; i < groups_route_count(router->groups); i++) {
        if (groups_route_at(router->groups, i)->hint == peer) {
            groups_route_at(router->groups, i)->hint = NODE_NONE;
        }
        (void)forward_abandon(router, groups_route_at(router->groups, i), was_sent_over, &peer);
    }
}

void forward_leader_changed(struct router *router, struct route *route, node_id leader)
{
    struct list others;
    collect_forwards(router, route, went_to_another, &leader, &others);
    const uint64_t patience_ms = router->ctx->now_ms + router->ctx->options.election_max_ms;
    struct list *link = list_first(&others);
    while (link != NULL) {
        struct node_request *request = LIST_ITEM(link, struct node_request, link);
        if (!request_is_write(request)) {
            Q_MARK(FORWARD_MOVED_READ);
            request_retry(router, request);
        } else if (request->request.request_id.size > 0) {
            Q_MARK(FORWARD_MOVED_ID);
            request_handle_unknown(router, request);
        } else if (request_is_retryable(request)) {
            Q_MARK(FORWARD_MOVED_WRITE);
            request_handle_unknown(router, request);
        } else {
            list_remove(link);
            list_append(&route->router->forwarded, link);
            if (request->deadline_ms > patience_ms) {
                /* A leader that transferred its leadership still answers what it has in its log. A
                 * dead or paused one never does, so the client should not wait for the full
                 * timeout. */
                request_set_deadline(router, request, patience_ms);
            }
        }
        link = list_first(&others);
    }
}
