/* Decides when a request in a lane may start: as its head, or early, behind a predecessor that is
 * in flight. */
#include "base/inline.h"
#include "node/context/context.h"
#include "node/router/request/admission.h"
#include "node/router/request/moved_keys.h"
#include "node/router/request/pipeline_private.h"

/* Limit on the held requests that start together; more than a session has in flight. */
#define WINDOW_MAX 2048

/* Refuses a request of a halted pipeline. If the halt was for lack of disk space, writes that also
 * lack space get that final answer now. Otherwise each would halt the pipeline again, and cost its
 * client a round trip. */
Q_NOINLINE static void refuse_halted(struct router *router, struct node_request *request)
{
    const struct pipeline *pipeline = request->pipeline;
    if (pipeline->halt_cause != REPLY_OUTCOME_NO_SPACE ||
        admission_expects_space(router, request)) {
        request_refuse(router, request, pipeline_halt_error(pipeline), PIPELINE_HALTED_TEXT);
    }
}

/* The request before this one, apart from the reads that are or will be attached to a write. */
static const struct node_request *skip_attached(const struct node_request *request)
{
    const struct node_request *previous = request->order.previous;
    if (previous == NULL || !request_is_write(request)) {
        return previous;
    }
    while (previous != NULL && previous->group == request->group &&
           attached_reads_accept(previous)) {
        previous = previous->order.previous;
    }
    /* Also skip reads that are attached to writes which have been answered. */
    while (previous != NULL && previous->group == request->group && previous->order.carrier != 0) {
        previous = previous->order.previous;
    }
    return previous;
}

/* Whether the request is for a leaderless keyspace whose rounds may run beside each other. With
 * `--order full` each waits for the answer of the one before it. */
static bool rounds_overlap(const struct node_context *ctx, const struct node_request *request)
{
    const struct cluster_keyspace *keyspace = node_keyspace(ctx, request->request.keyspace);
    return request->order.lane == LANE_FULL_ORDER && keyspace != NULL &&
           keyspace->engine == CLUSTER_ENGINE_LEADERLESS && keyspace->order != CLUSTER_ORDER_FULL &&
           request->token != NULL && request->retry == NULL;
}

/* Whether the request might follow its predecessor now. lanes_may_send decides. */
static bool may_follow(const struct router *router, const struct node_request *request)
{
    const struct node_request *previous = skip_attached(request);
    const bool passes_reads = previous != request->order.previous;
    if (barrier_holds_up(request) ||
        (previous != NULL &&
         (previous->order.is_stale || request_is_write(previous) != request_is_write(request)))) {
        return false;
    }
    if (lanes_is_leaderless(router->ctx, request)) {
        return previous != NULL && !passes_reads && previous->state == REQUEST_COORDINATED &&
               previous->order.overlaps && previous->token == request->token &&
               rounds_overlap(router->ctx, request);
    }
    if (previous != NULL && (previous->group != request->group || previous->order.overlaps)) {
        return lanes_is_in_flight(previous) && previous->order.overlaps &&
               overlap_admits(router, request);
    }
    return (previous == NULL || lanes_is_in_flight(previous)) &&
           (!passes_reads || attached_reads_fit(router, request));
}

/* Prepares the first attempt of a request that may start. */
static void begin_attempt(struct router *router, struct node_request *request, bool was_held)
{
    pipeline_update_token(router, request, was_held);
    if (request->order.lane != LANE_FULL_ORDER) {
        return;
    }
    const struct node_request *previous = request->order.previous;
    const bool is_alone = previous == NULL && !was_held && request->may_skip_log;
    if (is_alone || (previous != NULL && !previous->order.overlaps)) {
        return;
    }
    if (overlap_admits(router, request)) {
        overlap_begin(router, request);
    } else {
        request->order.overlaps = rounds_overlap(router->ctx, request);
    }
}

/* The request must wait while this connection's published messages are being sent to subscribers,
 * because messages from another shard could overtake them. */
static bool awaits_announcement(const struct node_request *request)
{
    const struct pipeline *pipeline = request->pipeline;
    return pipeline->announcing_count > 0 && request->group != pipeline->announcing_group &&
           request->order.lane == pipeline->first_lane;
}

/* Returns false after holding or refusing the request. */
static bool may_start(struct router *router, struct node_request *request, bool can_follow)
{
    const bool is_head = request->order.previous == NULL;
    if (pipeline_halts(request->pipeline, &request->order)) {
        refuse_halted(router, request);
        return false;
    }
    if (request->earlier_error != ERROR_NONE) {
        request_refuse(router, request, request->earlier_error, PIPELINE_FAILED_WRITE_TEXT);
        return false;
    }
    if (is_head ? !barrier_holds_up(request) && !awaits_announcement(request)
                : can_follow && may_follow(router, request)) {
        return true;
    }
    request_move(request, REQUEST_HELD);
    if (is_head && barrier_holds_up(request)) {
        barrier_send(router, request);
    } else if (!is_head && lanes_is_leaderless(router->ctx, request) &&
               request->order.previous->state == REQUEST_FORWARDED) {
        request->pipeline->window = 1; /* Waking all the others again would be in vain. */
    }
    return false;
}

/* Returns whether the request may make its first attempt now. */
static bool release_held(struct router *router, struct node_request *request)
{
    request_unlink_state(router, request);
    (void)lanes_extend_deadline(router, request);
    if (!may_start(router, request, true)) {
        return false;
    }
    begin_attempt(router, request, true);
    return true;
}

/* Returns the group of a held request, updated if keys have moved. Without the update, each request
 * would learn by itself that its key has moved, one at a time. */
static group_id group_of_held(const struct router *router, struct node_request *request)
{
    if (request->pipeline->has_moved_keys) {
        request_update_group(router, request);
    }
    return request->group;
}

/* Wakes as many held requests behind the head of a lane as can follow it. Any start may end
 * the request at once and call its owner back, so the walk goes through the ready list: a request
 * that is cancelled meanwhile leaves that list. */
static void wake_followers(struct router *router, struct node_request *head)
{
    struct pipeline *pipeline = head->pipeline;
    const bool overlaps = overlap_admits(router, head) || rounds_overlap(router->ctx, head);
    const uint32_t window =
        overlaps || !lanes_is_leaderless(router->ctx, head) ? pipeline->window : 0;
    pipeline->window = pipeline->window < WINDOW_MAX ? pipeline->window * 2 : WINDOW_MAX;
    const group_id group = group_of_held(router, head);
    struct node_request *next = head->order.next;
    for (uint32_t i = 0;
         i < window && next != NULL && next->state == REQUEST_HELD && list_is_empty(&next->link) &&
         (group_of_held(router, next) == group ||
          (overlaps && request_is_write(next) == request_is_write(head)));
         i++) {
        lanes_wake(router, next);
        next = next->order.next;
    }
}

/* Moves what the lanes can take out of the backlog. */
static void start_backlog(struct router *router, struct pipeline *pipeline)
{
    struct node_request *request = lanes_backlog_first(pipeline);
    while (request != NULL && lanes_try_queue(router, request)) {
        if (request->order.previous == NULL) {
            lanes_wake(router, request);
        }
        request = lanes_backlog_first(pipeline);
    }
}

struct node_request *lanes_next_start(struct router *router)
{
    struct list *ready = &router->lanes.ready;
    while (!list_is_empty(ready) && router->ctx->failure == Q_OK &&
           !router_has_read_enough(router)) {
        struct node_request *request = request_at(ready->next);
        list_remove(&request->link);
        if (request->order.is_in_backlog) {
            start_backlog(router, request->pipeline);
            continue;
        }
        if (request->state == REQUEST_ANSWERED && overlap_lacks_value(request)) {
            return request;
        }
        if (request->state == REQUEST_ANSWERED && overlap_deliver(router, request)) {
            continue;
        }
        if (request->order.previous == NULL) {
            wake_followers(router, request);
        }
        if (release_held(router, request)) {
            return request;
        }
    }
    return NULL;
}

bool lanes_span_shards(const struct node_request *request)
{
    return request->order.lane == LANE_FULL_ORDER;
}

/* Whether a write waits for the end of its connection's input, with which it may commit as a group.
 */
static bool may_gather(const struct node_context *ctx, const struct node_request *request)
{
    return request->order.previous == NULL && !request->may_skip_log && request_is_write(request) &&
           lanes_span_shards(request) && !lanes_is_leaderless(ctx, request) &&
           keyspace_has_several_shards(node_keyspace(ctx, request->request.keyspace));
}

/* A read of a whole shard takes no lane, except to wait for the barrier behind a write in doubt. */
static bool takes_lane(const struct node_context *ctx, const struct node_request *request)
{
    const enum op op = request->request.op;
    if (!op_has(op, COMMAND_OF_SHARD | COMMAND_UNORDERED)) {
        return true;
    }
    return buf_size(&request->pipeline->doubts) > 0 &&
           !op_has(op, COMMAND_UNORDERED | COMMAND_POLLS) &&
           pipeline_spans_raft_shards(request->pipeline,
                                      node_keyspace(ctx, request->request.keyspace));
}

bool lanes_enter(struct router *router, struct node_request *request)
{
    struct pipeline *pipeline = request->pipeline;
    if (pipeline == NULL) {
        return true;
    }
    if (pipeline->id == 0) {
        pipeline->id = ++router->lanes.last_pipeline_id;
        pipeline->window = WINDOW_MAX;
        list_init(&pipeline->backlog);
    }
    if (request->order.is_exempt || !takes_lane(router->ctx, request)) {
        return true;
    }
    request->order = (struct pipeline_place){.ticket = ++pipeline->last_ticket};
    if (!list_is_empty(&pipeline->backlog) || !lanes_try_queue(router, request)) {
        request_move(request, REQUEST_HELD);
        request->order.is_in_backlog = true;
        list_append(&pipeline->backlog, &request->order.link);
        return false;
    }
    if (!may_start(router, request, true)) {
        return false;
    }
    if (may_gather(router->ctx, request)) {
        request_move(request, REQUEST_HELD);
        lanes_wake(router, request);
        return false;
    }
    begin_attempt(router, request, false);
    return true;
}

Q_NOINLINE bool lanes_take_back(struct router *router, struct node_request *request)
{
    struct pipeline_place *place = &request->order;
    if (!place->is_queued) {
        return false;
    }
    lanes_release_reads(router, request);
    for (struct node_request *next = place->next;
         next != NULL && next->state != REQUEST_HELD && !next->order.is_stale;
         next = next->order.next) {
        next->order.is_stale = true;
        request->pipeline->window = 1;
    }
    if (place->previous != NULL) {
        request->pipeline->window = 1;
    }
    place->is_stale = false;
    place->is_chainable = false;
    place->overlaps = false;
    place->group = PIPELINE_NO_GROUP;
    place->unchanged_since = 0;
    return !may_start(router, request, false);
}

const struct node_request *lanes_predecessor(const struct node_request *request)
{
    const struct node_request *previous = skip_attached(request);
    const bool is_apart =
        previous != NULL && request->order.overlaps &&
        (previous->group != request->group || previous->state == REQUEST_ANSWERED);
    return is_apart ? NULL : previous;
}

void lanes_release_reads(struct router *router, const struct node_request *write)
{
    struct node_request *first = attached_reads_release(router, write);
    if (first != NULL && first->order.previous == NULL) {
        lanes_wake(router, first);
    }
}

bool lanes_may_send(const struct node_request *request, node_id to, raft_term term)
{
    const struct node_request *previous = lanes_predecessor(request);
    if (previous == NULL) {
        return true;
    }
    const bool is_forwarded = previous->state == REQUEST_FORWARDED;
    if (is_forwarded ? previous->forwarded_to != to : to != NODE_NONE) {
        return false;
    }
    return !request_is_write(request) ||
           (previous->order.is_chainable && previous->order.term == term);
}

bool lanes_extend_deadline(struct router *router, struct node_request *request)
{
    const uint64_t deadline_ms =
        request->pipeline->progress_ms + router->ctx->options.request_timeout_ms;
    if (request->timeout_ms > 0 || deadline_ms <= request->deadline_ms) {
        return false;
    }
    request_set_deadline(router, request, deadline_ms);
    return true;
}
