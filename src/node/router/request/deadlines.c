#include "node/router/request/deadlines.h"

#include "base/mark.h"
#include "base/min_max.h"
#include "db/script/lua/sandbox.h"
#include "node/context/context.h"
#include "node/router/request/router_state.h"

#define EXTENSION_MS 1000
/* A lock queue that keeps moving may extend a deadline by up to this many request timeouts. */
#define QUEUE_TIMEOUTS_MAX 11

uint32_t script_time_limit_ms(const struct node_context *ctx)
{
    return ctx->options.script_time_ms > 0 ? ctx->options.script_time_ms : SCRIPT_TIME_DEFAULT_MS;
}

static uint64_t deadline_at(struct list *link)
{
    return LIST_ITEM(link, struct node_request, deadline_link)->deadline_ms;
}

/* Returns the first link with a later deadline, of which there must be one. Forwarded requests have
 * less time than those of this node's clients, and would each pass all of them. So the search
 * begins where the last one has ended. */
static struct list *find_place(struct router *router, uint64_t deadline_ms)
{
    struct list *all = &router->deadlines;
    struct list *place = router->deadline_hint != NULL ? router->deadline_hint : all->previous;
    while (deadline_at(place) <= deadline_ms) {
        place = place->next;
    }
    while (place->previous != all && deadline_at(place->previous) > deadline_ms) {
        place = place->previous;
    }
    return place;
}

void request_set_deadline(struct router *router, struct node_request *request, uint64_t deadline_ms)
{
    request->deadline_ms = deadline_ms;
    if (request->state == REQUEST_TRANSACTING) {
        return; /* A transaction's coordinator has the timer. */
    }
    request_drop_deadline(router, request);
    struct list *all = &router->deadlines;
    const bool is_last = list_is_empty(all) || deadline_at(all->previous) <= deadline_ms;
    list_append(is_last ? all : find_place(router, deadline_ms), &request->deadline_link);
    router->deadline_hint = is_last ? router->deadline_hint : &request->deadline_link;
}

void request_drop_deadline(struct router *router, struct node_request *request)
{
    struct list *link = &request->deadline_link;
    if (router->deadline_hint == link) {
        router->deadline_hint = link->next != &router->deadlines ? link->next : NULL;
    }
    list_remove(link);
}

static void extend_deadline(struct router *router, struct node_request *request)
{
    const uint64_t now_ms = router->ctx->now_ms;
    request->extended_ms += EXTENSION_MS;
    request_set_deadline(router, request,
                         (request->deadline_ms > now_ms ? request->deadline_ms : now_ms) +
                             EXTENSION_MS);
}

void request_wait_for_pause(struct router *router, struct node_request *request)
{
    if (request->timeout_ms > 0 || request->deadline_ms > router->ctx->now_ms + EXTENSION_MS ||
        request->extended_ms >= router->ctx->options.request_timeout_ms) {
        return;
    }
    extend_deadline(router, request);
    if (request->pipeline != NULL) {
        request->pipeline->progress_ms = router->ctx->now_ms; /* The later commands wait too. */
    }
}

uint32_t request_advance_in_queue(struct router *router, struct node_request *request)
{
    const uint64_t timeout_ms = router->ctx->options.request_timeout_ms;
    const uint64_t deadline_ms = router->ctx->now_ms + timeout_ms / 2;
    if (request->timeout_ms > 0 || deadline_ms <= request->deadline_ms ||
        request->extended_ms >= QUEUE_TIMEOUTS_MAX * timeout_ms) {
        return 0;
    }
    const uint32_t added_ms = (uint32_t)(deadline_ms - request->deadline_ms);
    request->extended_ms += added_ms;
    request_set_deadline(router, request, deadline_ms);
    if (request->pipeline != NULL) {
        request->pipeline->progress_ms = router->ctx->now_ms;
    }
    return added_ms;
}

/* A long script or command holds up its own request and all behind it. They wait, as in Redis, for
 * as long as a script and its writes can take with half a core. A timeout that the caller has set
 * is not extended. */
uint32_t request_wait_for_busy_node(struct router *router, struct node_request *request)
{
    if ((request->timeout_ms > 0 && !request_is_remote(request)) ||
        request->extended_ms >= 4 * script_time_limit_ms(router->ctx)) {
        return 0;
    }
    extend_deadline(router, request);
    return EXTENSION_MS;
}

uint32_t request_await_outcome(struct router *router, struct node_request *request)
{
    if (request->awaits_outcome == NULL || !request->awaits_outcome(request)) {
        return 0;
    }
    Q_MARK(POP_OUTLASTS_DEADLINE);
    const uint32_t timeout_ms = router->ctx->options.request_timeout_ms;
    const uint64_t deadline_ms =
        max_u64(router->ctx->now_ms + timeout_ms, request->deadline_ms + 1);
    const uint32_t added_ms = (uint32_t)(deadline_ms - request->deadline_ms);
    request->extended_ms = (uint32_t)max_u64(request->extended_ms, timeout_ms);
    request_set_deadline(router, request, deadline_ms);
    return added_ms;
}

static bool has_transfer_time_left(const struct node_request *request)
{
    return (request->timeout_ms == 0 || request_is_remote(request)) &&
           request->extended_ms + EXTENSION_MS <= request_transfer_ms(request);
}

void request_allow_transfer(struct router *router, struct node_request *request)
{
    while (has_transfer_time_left(request)) {
        extend_deadline(router, request);
    }
}

bool request_wait_for_transfer(struct router *router, struct node_request *request)
{
    if (!request_may_be_logged(request) || !has_transfer_time_left(request)) {
        return false;
    }
    extend_deadline(router, request);
    return true;
}

uint16_t request_waited_ms(const struct node_context *ctx, const struct node_request *request)
{
    if (forward_is_ordered(request)) {
        return ((const struct remote_request *)request)->waited_ms;
    }
    /* The timeout of a pipelined request starts again when its predecessor is answered. */
    const uint64_t fresh_deadline_ms =
        ctx->now_ms +
        (request->timeout_ms > 0 ? request->timeout_ms : ctx->options.request_timeout_ms);
    if (request->order.previous != NULL || fresh_deadline_ms < request->deadline_ms) {
        return 0;
    }
    const uint64_t waited_ms = fresh_deadline_ms - request->deadline_ms;
    return waited_ms < UINT16_MAX ? (uint16_t)waited_ms : UINT16_MAX;
}

void requests_retry_parked(struct router *router)
{
    router->parked_retry_at_ms = router->ctx->now_ms;
}
