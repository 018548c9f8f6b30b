/* Handles the end of a request in a lane: drops a read's reply that came out of order, and records
 * what the outcome means for the connection. Also lends held requests to a transaction. */
#include "base/inline.h"
#include "node/context/context.h"
#include "node/router/request/pipeline_private.h"

Q_NOINLINE static void note_error(const struct node_context *ctx,
                                  const struct node_request *request,
                                  enum reply_outcome outcome,
                                  struct attempt_id attempt)
{
    /* The error of a write that has run, such as WRONGTYPE, is stored under its request id. */
    if (outcome != REPLY_OUTCOME_FAILED || request->refused) {
        const bool spares_earlier = request->order.is_queued && outcome != REPLY_OUTCOME_IN_DOUBT;
        pipeline_note_outcome_at(request->pipeline, outcome,
                                 spares_earlier ? request->order.ticket : 0);
    }
    if (outcome == REPLY_OUTCOME_IN_DOUBT) {
        barrier_note_doubt(ctx, request, attempt);
    }
}

static void note_outcome(struct node_context *ctx,
                         const struct node_request *request,
                         enum reply_outcome outcome,
                         struct attempt_id attempt)
{
    struct pipeline *pipeline = request->pipeline;
    const struct node_request *next = request->order.next;
    if (outcome != REPLY_OUTCOME_DONE) {
        note_error(ctx, request, outcome, attempt);
    }
    if (reply_outcome_is_transient(outcome)) {
        return;
    }
    if (request->state == REQUEST_TRANSACTING || (next != NULL && next->state == REQUEST_HELD)) {
        pipeline->progress_ms = ctx->now_ms;
    }
    if (pipeline->keeps_writes && request_is_write(request)) {
        pipeline_note_write(pipeline, request);
    }
}

bool lanes_accept_reply(struct router *router,
                        struct node_request *request,
                        enum reply_outcome outcome,
                        struct bytes reply)
{
    struct pipeline *pipeline = request->pipeline;
    const struct pipeline_place *place = &request->order;
    if (place->unchanged_since != 0) {
        overlap_check_keys(router, request);
    }
    if (pipeline == NULL || request == pipeline->barrier) {
        return true;
    }
    const bool is_early = place->previous != NULL || place->is_stale ||
                          (place->is_queued && pipeline_halts(pipeline, place));
    if (is_early && !request_is_write(request) && !request->refused && place->carrier == 0 &&
        !reply_outcome_is_transient(outcome)) {
        if (place->overlaps && overlap_keep_reply(router, request, reply)) {
            return false;
        }
        request_unlink_state(router, request);
        if (!lanes_take_back(router, request)) {
            request_move(request, REQUEST_HELD);
            lanes_wake(router, request);
        }
        return false;
    }
    if (place->overlaps) {
        overlap_pass_on(request);
    }
    note_outcome(router->ctx, request, outcome, (struct attempt_id){0});
    return true;
}

void lanes_end_transaction(struct router *router,
                           struct node_request *request,
                           enum reply_outcome outcome,
                           struct attempt_id attempt)
{
    if (request->pipeline != NULL) {
        note_outcome(router->ctx, request, outcome, attempt);
    }
    request_move(request, REQUEST_DONE);
    lanes_leave(router, request);
}

struct node_request *lanes_successor(const struct node_request *request)
{
    struct pipeline *pipeline = request->pipeline;
    const struct pipeline_place *place = &request->order;
    struct node_request *next = place->next;
    if (place->is_in_backlog && place->link.next != &pipeline->backlog) {
        next = LIST_ITEM(place->link.next, struct node_request, order.link);
    } else if (place->is_queued && next == NULL && pipeline->only_lane == place->lane) {
        next = lanes_backlog_first(pipeline);
    }
    const bool is_free = next != NULL && next->state == REQUEST_HELD && next->order.carrier == 0 &&
                         next->earlier_error == ERROR_NONE;
    return is_free && !pipeline_halts(pipeline, &next->order) && buf_size(&pipeline->doubts) == 0
               ? next
               : NULL;
}

void lanes_hold_again(struct router *router, struct node_request *request)
{
    struct pipeline *pipeline = request->pipeline;
    request_leave_transaction(router, request);
    if (request->order.is_queued
            ? request->order.previous == NULL
            : pipeline->queued_count == 0 && lanes_backlog_first(pipeline) == request) {
        lanes_wake(router, request); /* The requests before it were cancelled. */
    }
}

/* ---- leaderless rounds ---- */

enum lane_turn lanes_turn_of(const struct node_request *request)
{
    const struct pipeline_place *place = &request->order;
    const struct node_request *previous = place->previous;
    if (!place->overlaps) {
        return TURN_HAS_COME;
    }
    if (place->is_stale || pipeline_halts(request->pipeline, place)) {
        return TURN_IS_LOST;
    }
    const bool is_logged = previous != NULL && request_is_write(previous) &&
                           previous->state == REQUEST_COORDINATED && previous->maybe_executed;
    return previous == NULL || is_logged ? TURN_HAS_COME : TURN_WAITS;
}
