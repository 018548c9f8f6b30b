/* How a request ends: answered, refused, or in doubt; and what is tried once more instead.
 *
 * "Refused" promises that nothing was done and nothing will be. Where an earlier attempt may still
 * take effect it would be a lie, and the answer is "outcome unknown".
 */
#include "base/check.h"
#include "base/mark.h"
#include "base/os/heap.h"
#include "db/reply.h"
#include "node/context/context.h"
#include "node/context/payload.h"
#include "node/request/blocking/blocking.h"
#include "node/request/pipeline_lanes.h"
#include "node/request/private.h"
#include "node/request/request_body.h"
#include "node/request/requests.h"
#include "node/request/resolver.h"

#include <stdarg.h>
#include <stdio.h>

void request_unlink_state(struct node *node, struct node_request *request)
{
    if (request->state == REQUEST_PARKED) {
        Q_CHECK(node->requests->parked_count > 0);
        node->requests->parked_count--;
    }
    request_move(request, REQUEST_SUBMITTED);
    list_remove(&request->link);
    list_remove(&request->id_link);
}

void request_unlink(struct node *node, struct node_request *request)
{
    counting_stop(request);
    if (request->round != NULL) {
        node->leaderless->drop(request);
    }
    request_unlink_state(node, request);
    list_remove(&request->deadline_link);
    const size_t size = request->body_size;
    Q_CHECK(node->requests->request_count > 0 && node->requests->request_bytes >= size);
    node->requests->request_bytes -= size;
    request_body_release(request);
    request_move(request, REQUEST_DONE);
    node->requests->request_count--;
    node->requests->poll_count -= op_has(request->request.op, COMMAND_POLLS);
}

void request_finish(struct node *node, struct node_request *request, struct bytes reply)
{
    Q_CHECK(request->state != REQUEST_DONE);
    const enum reply_outcome outcome = reply_outcome_of(reply);
    struct reply_elsewhere elsewhere;
    if (outcome == REPLY_OUTCOME_ELSEWHERE && !request_is_remote(request) &&
        reply_is_elsewhere(reply, &elsewhere)) {
        request_elsewhere(node, request, &elsewhere);
        return;
    }
    /* The state machine refused an id that is too old to be known: it did nothing now, but cannot
     * say what became of an earlier attempt. */
    if (request->maybe_executed && outcome == REPLY_OUTCOME_ID_EXPIRED) {
        Q_MARK(REQUEST_FORGOTTEN_AFTER_DOUBT);
        request->maybe_executed = false;
        request_say_unknown(node, request);
        return;
    }
    if (!lanes_accept_reply(node, request, outcome)) {
        return;
    }
    if (request->token != NULL && request->state != REQUEST_FORWARDED) {
        causality_show(node, request);
    }
    request_unlink(node, request);
    lanes_leave(node, request);
    request->done(request, reply);
}

void request_fail(
    struct node *node, struct node_request *request, const char *prefix, const char *format, ...)
{
    char text[512];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    struct buf reply = {0};
    reply_error(&reply, prefix, "%s", text);
    request_finish(node, request, buf_bytes(&reply));
    buf_deinit(&reply);
}

void request_say_unknown(struct node *node, struct node_request *request)
{
    Q_MARK(REQUEST_IN_DOUBT);
    if (request->index > 0) {
        request_fail(node, request, "OUTCOMEUNKNOWN",
                     "%u.%llu.%llu the write may or may not take effect", request->group,
                     (unsigned long long)request->term, (unsigned long long)request->index);
    } else {
        request_fail(node, request, "OUTCOMEUNKNOWN",
                     "- the write was sent to the leader and may or may not take effect");
    }
}

/* After an attempt in doubt it would be a lie. */
void request_refuse(struct node *node,
                    struct node_request *request,
                    const char *prefix,
                    const char *text)
{
    if (request->maybe_executed || request->state == REQUEST_RESOLVING) {
        Q_MARK(REQUEST_REFUSED_AFTER_DOUBT);
        request_say_unknown(node, request);
        return;
    }
    request->refused = true;
    lanes_release_reads(node, request);
    request_fail(node, request, prefix, "%s", text);
}

void request_refused_elsewhere(struct node *node, struct node_request *request, struct bytes reply)
{
    if (request->maybe_executed) {
        request_say_unknown(node, request);
    } else {
        Q_MARK(FORWARD_REFUSED);
        lanes_release_reads(node, request);
        request_finish(node, request, reply);
    }
}

bool request_survives_doubt(const struct node_request *request)
{
    return request_is_write(request) && !request_is_remote(request) &&
           (request->request.request_id.size > 0 || resolver_covers(request) ||
            request->request.op == OP_RESOLVE);
}

void request_unknown(struct node *node, struct node_request *request)
{
    Q_CHECK(request_is_write(request));
    /* With an idempotency id a second try cannot do it twice. */
    if (request->request.request_id.size > 0 && !request_is_remote(request)) {
        Q_MARK(REQUEST_SECOND_TRY);
        request->maybe_executed = true;
        request_unlink_state(node, request);
        request_route(node, request);
    } else if (resolver_covers(request)) {
        resolver_begin(node, request);
    } else if (request->request.op == OP_RESOLVE) {
        request_retry(node, request); /* It has no effect. */
    } else {
        request_say_unknown(node, request);
    }
}

void request_retry(struct node *node, struct node_request *request)
{
    request_unlink_state(node, request);
    if (request_is_remote(request)) {
        forward_reply_retry(node, request);
        return;
    }
    request->index = 0;
    request_route(node, request);
}

void node_cancel(struct node *node, struct node_request *request)
{
    if (request->state == REQUEST_BLOCKED) {
        blocking_cancel(node, request);
    } else if (request->state == REQUEST_SCATTERED) {
        request_move(request, REQUEST_DONE);
        request->cancel_parts(request->parts, request);
    } else if (request->state != REQUEST_DONE && request->state != REQUEST_NEW) {
        request_unlink(node, request);
    }
    lanes_leave(node, request);
}
