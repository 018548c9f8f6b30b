/* Ends requests as answered, refused or in doubt.
 *
 * A refusal promises that nothing was done and nothing will be. If an earlier attempt may still
 * take effect, that promise would be false, so the answer is OUTCOMEUNKNOWN.
 */
#include "base/check.h"
#include "base/inline.h"
#include "base/mark.h"
#include "db/reply.h"
#include "node/context/payload.h"
#include "node/router/request/causality.h"
#include "node/router/request/pipeline_lanes.h"
#include "node/router/request/request_body.h"
#include "node/router/request/requests.h"
#include "node/router/request/results.h"
#include "node/router/request/router_state.h"
#include "node/router/request/timing.h"

#include <stdarg.h>
#include <stdio.h>

void request_unlink_state(struct router *router, struct node_request *request)
{
    timing_leave_state(router, request);
    if (request->state == REQUEST_PARKED) {
        request->waits_for_script = false;
        Q_CHECK(router->parked_count > 0);
        router->parked_count--;
    } else if (request->state == REQUEST_ROUTING) {
        payload_unref(request->routing.redirect);
    } else if (request->state == REQUEST_ANSWERED) {
        payload_unref(request->early_reply);
    } else if (request->state == REQUEST_COUNTING) {
        request->work.stop(router, request);
    } else if (request->state == REQUEST_COORDINATED) {
        router->leaderless->drop(request);
    }
    if (request->of_request.result_size > 0) {
        result_release(router, request);
    }
    request_move(request, REQUEST_SUBMITTED);
    list_remove(&request->link);
    hash_link_remove(&request->id_link);
}

static void uncount_request(struct router *router, const struct node_request *request)
{
    Q_CHECK(router->request_count > 0 && router->request_bytes >= request->body_size);
    router->request_bytes -= request->body_size;
    router->request_count--;
    router->poll_count -= is_long_poll(request);
    if (router->large_request == request) {
        router->large_request = NULL;
    }
}

void request_unlink(struct router *router, struct node_request *request)
{
    request_unlink_state(router, request);
    request_drop_deadline(router, request);
    uncount_request(router, request);
    request_body_release(request);
    request_move(request, REQUEST_DONE);
}

void request_enter_transaction(struct router *router,
                               struct node_request *request,
                               void *member,
                               request_stop_fn stop)
{
    request_unlink_state(router, request);
    request_begin_work(request, REQUEST_TRANSACTING, member, stop);
    request_drop_deadline(router, request);
    uncount_request(router, request);
}

void request_leave_transaction(struct router *router, struct node_request *request)
{
    Q_CHECK(request->payload != NULL && !op_has(request->request.op, COMMAND_POLLS));
    request_move(request, REQUEST_HELD);
    request_set_deadline(router, request, request->deadline_ms);
    router->request_bytes += request->body_size;
    router->request_count++;
    router->returned_total++;
}

Q_NOINLINE Q_FLATTEN static void end_request(struct router *router,
                                             struct node_request *request,
                                             enum error_code error,
                                             struct bytes reply)
{
    Q_CHECK(request->state != REQUEST_DONE);
    const enum reply_outcome outcome = error_outcome(error);
    struct reply_redirect elsewhere;
    if (outcome == REPLY_OUTCOME_REDIRECT && !request_is_remote(request) &&
        reply_is_redirect(reply, &elsewhere)) {
        request_hand_over_redirect(router, request, reply);
        return;
    }
    /* The state machine refused a request id that is too old to be known: it did nothing now, but
     * cannot say what became of an earlier attempt. */
    if (request->maybe_executed && outcome == REPLY_OUTCOME_ID_EXPIRED) {
        Q_MARK(REQUEST_FORGOTTEN_AFTER_DOUBT);
        request->maybe_executed = false;
        request_finish_unknown(router, request);
        return;
    }
    if (!lanes_accept_reply(router, request, outcome, reply)) {
        return;
    }
    if (request->token != NULL && request->state != REQUEST_FORWARDED) {
        causality_show(router, request);
    }
    request_unlink(router, request);
    lanes_leave(router, request);
    request_answer(request, error, reply);
}

void request_finish(struct router *router, struct node_request *request, struct bytes reply)
{
    end_request(router, request, reply_error_code(reply), reply);
}

void request_fail(struct router *router,
                  struct node_request *request,
                  enum error_code error,
                  const char *format,
                  ...)
{
    char text[512];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    struct buf reply = {0};
    reply_error(&reply, error_prefix(error), "%s", text);
    end_request(router, request, error, buf_bytes(&reply));
    buf_deinit(&reply);
}

Q_NOINLINE void request_finish_unknown(struct router *router, struct node_request *request)
{
    Q_MARK(REQUEST_IN_DOUBT);
    if (request->index > 0 && request->term > 0) {
        request_fail(router, request, ERROR_OUTCOMEUNKNOWN,
                     "%u.%llu.%llu the write may or may not take effect", request->group,
                     (unsigned long long)request->term, (unsigned long long)request->index);
    } else {
        request_fail(router, request, ERROR_OUTCOMEUNKNOWN,
                     "- the write was sent to the leader and may or may not take effect");
    }
}

/* After an attempt in doubt, a refusal would wrongly promise that the write had no effect. */
Q_NOINLINE void request_refuse(struct router *router,
                               struct node_request *request,
                               enum error_code error,
                               const char *text)
{
    if (request->maybe_executed || request->state == REQUEST_RESOLVING) {
        Q_MARK(REQUEST_REFUSED_AFTER_DOUBT);
        request_finish_unknown(router, request);
        return;
    }
    request->refused = true;
    lanes_release_reads(router, request);
    request_fail(router, request, error, "%s", text);
}

void request_refuse_gone(struct router *router, struct node_request *request)
{
    request_refuse(router, request, ERROR_ERR, "the keyspace was dropped; nothing was done");
}

void request_refuse_remotely(struct router *router,
                             struct node_request *request,
                             struct bytes reply)
{
    if (request->maybe_executed) {
        request_finish_unknown(router, request);
    } else {
        Q_MARK(FORWARD_REFUSED);
        request->refused = request_is_write(request);
        lanes_release_reads(router, request);
        request_finish(router, request, reply);
    }
}

Q_NOINLINE void router_cancel(struct router *router, struct node_request *request)
{
    if (request->state == REQUEST_BLOCKED || request->state == REQUEST_TRANSACTING ||
        request->state == REQUEST_SCATTERED) {
        request_move(request, REQUEST_DONE);
        request->work.stop(router, request);
    } else if (request->state != REQUEST_DONE && request->state != REQUEST_NEW) {
        request_unlink(router, request);
    }
    lanes_leave(router, request);
}
