#include "front/http/session.h"

#include "base/check.h"
#include "base/err.h"
#include "base/os/heap.h"
#include "db/text/request_id.h"
#include "front/acl/directory.h"
#include "front/acl/http_access.h"
#include "front/http/answer.h"
#include "front/http/keys/changes.h"
#include "front/http/origin.h"
#include "front/http/overflow.h"
#include "front/request_level.h"
#include "front/resp/commands/pause.h"
#include "front/resp/commands/swap_gate.h"
#include "front/session/failed_writes.h"
#include "front/stats/metrics.h"
#include "front/stats/slow_entries.h"

#include <jansson.h>

/* HTTP/1.1 clients skip this interim response before any answer (RFC 9110, 15.2). */
static const char advance[] = "HTTP/1.1 100 Continue\r\n\r\n";

struct http_session *http_session_new(struct session *session)
{
    /* Make jansson use the allocator that aborts on failure, or a page could silently lack parts.
     * With --cells, the process has set this before starting its threads. */
    json_malloc_t allocate = NULL;
    json_get_alloc_funcs(&allocate, NULL);
    if (allocate != heap_alloc_raw) {
        json_set_alloc_funcs(heap_alloc_raw, heap_free);
    }
    struct http_session *http = heap_alloc(sizeof *http);
    http->session = session;
    http->place.session = session;
    http->dialect = &http_native;
    session->pipeline.keeps_writes = true;
    http_parser_init(&http->parser, HTTP_BODY_MAX);
    return http;
}

static size_t body_weight(const struct http_session *http)
{
    const struct front *front = http->session->front;
    return fair_share_weigh(&front->share, http->request.body.size, 0, front->session_count);
}

static void end_write(struct http_session *http)
{
    if (http->write_size > 0) {
        fair_share_end_write(&http->session->front->share, http->write_size);
        http->write_size = 0;
        fair_share_call(&http->session->front->share, session_wake_waiter);
    }
}

void http_session_free(struct http_session *http)
{
    if (http == NULL) {
        return;
    }
    audit_request_end(http, 0);
    if (http->task != NULL) {
        http->task->abandon(http->task);
    } else if (http->is_waiting) {
        router_cancel(http->session->front->node->router, &http->node_request);
    }
    fair_share_leave(&http->session->front->share, &http->place, session_wake_waiter);
    end_write(http);
    http_overflow_release(http);
    buf_deinit(&http->output);
    buf_deinit(&http->headers);
    buf_deinit(&http->held);
    buf_deinit(&http->kept);
    heap_free(http->token);
    heap_free(http);
}

/* --- Requests to the node --- */

static void on_answer(struct node_request *request, struct bytes reply)
{
    struct http_session *http = request->owner;
    metrics_check(http->session->front->metrics, reply);
    end_write(http);
    if (op_writes(request->request.op) && request->earlier_error == ERROR_NONE) {
        (void)failed_writes_note(http->session, request->request.keyspace,
                                 request->error); /* Nothing else is in flight. */
    }
    http->answered(request, reply);
}

void http_ask_node(struct http_session *http,
                   void (*done)(struct node_request *request, struct bytes reply))
{
    Q_CHECK(!http->is_waiting);
    http->answered = done;
    http->node_request.done = on_answer;
    http->node_request.owner = http;
    http->node_request.pipeline = &http->session->pipeline;
    http->node_request.earlier_error =
        op_writes(http->node_request.request.op) ? http->session->write_error : ERROR_NONE;
    http->is_waiting = true;
    http->write_size = body_weight(http);
    http->session->front->share.writes += http->write_size;
    uint8_t id[REQUEST_ID_OWNED_SIZE_MAX];
    if (http->node_request.request.request_id.size > 0) {
        session_own_request_id(http->session, &http->node_request.request, id);
    }
    http_timer_start(http, &http->timer, &http->node_request);
    router_submit(http->session->front->node->router, &http->node_request);
}

uint64_t http_note_time(const struct http_session *http,
                        const struct request *request,
                        uint64_t began_us)
{
    const struct front *front = http->session->front;
    const struct cluster_keyspace *keyspace = node_keyspace(front->node->ctx, request->keyspace);
    if (keyspace == NULL || request->op == OP_INSPECT) {
        return 0; /* The keyspace was dropped meanwhile, or the request is a diagnosis. */
    }
    return metrics_answered(front->metrics, request->op,
                            request_level_named(keyspace, request->level), began_us);
}

void http_timer_start(const struct http_session *http,
                      struct http_timer *timer,
                      struct node_request *ask)
{
    timer->began_us = metrics_begin(http->session->front->metrics);
    slow_command_of_request(&timer->what, &ask->request);
    ask->times = (struct request_times){0};
}

void http_timer_stop(const struct http_session *http,
                     const struct http_timer *timer,
                     const struct node_request *ask)
{
    const struct request asked = {.op = (enum op)timer->what.op,
                                  .level = ask->request.level,
                                  .keyspace = ask->request.keyspace};
    const uint64_t took_us = http_note_time(http, &asked, timer->began_us);
    http->session->meter.counts[USAGE_TIME_US] += took_us;
    if (slow_log_takes(&http->session->front->slow_log, took_us)) {
        slow_entry_add(http->session, &timer->what, ask, took_us, "");
    }
}

struct http_session *http_node_answered(struct node_request *request)
{
    struct http_session *http = request->owner;
    Q_CHECK(http->is_waiting && request == &http->node_request);
    http->is_waiting = false;
    http_timer_stop(http, &http->timer, request);
    return http;
}

/* --- Tasks --- */

void http_await(struct http_session *http, struct http_task *task)
{
    Q_CHECK(!http->is_waiting);
    http->task = task;
    http->is_waiting = true;
}

void http_task_ended(struct http_session *http)
{
    Q_CHECK(http->is_waiting && http->task != NULL);
    http->task = NULL;
    http->is_waiting = false;
}

/* --- Input --- */

void http_begin_early_answer(struct http_session *http)
{
    http->request.header_count = 0; /* These belong to the previous request. */
    http->is_head = false;
    http->is_event_source = false;
    http->close_after = true;
}

static void refuse_input(struct http_session *http)
{
    http_begin_early_answer(http);
    http_turn_away(http, http->parser.status, "bad_request", http->parser.error, bytes_of(NULL, 0));
}

static bool has_room(const struct http_session *http)
{
    return !http->is_closing && !http->is_waiting && http->held.data == NULL &&
           !http->session->login.is_waiting &&
           buf_size(&http->output) < session_output_limit(http->session);
}

/* The request's slices point into the input buffer, which may move when more arrives. So that
 * buffer is set aside, and the bytes after the request become the new input. */
static void hold_request(struct http_session *http, size_t size)
{
    struct buf *input = &http->session->input;
    const struct bytes all = buf_bytes(input);
    http->held = *input;
    *input = (struct buf){0};
    buf_append(input, bytes_of(all.data + size, all.size - size));
}

/* Holds or refuses the request. */
static void stop_at_gate(struct http_session *http)
{
    http->awaits_swap = !swap_gate_refuses(http->session->front);
    if (!http->awaits_swap) {
        http_turn_away(http, 503, "unavailable", SWAP_REFUSAL, bytes_of(NULL, 0));
    }
}

bool http_awaits_swap(struct http_session *http, const struct cluster_keyspace *keyspace)
{
    swap_gate_follow_map(http->session->front);
    const bool is_held = keyspace != NULL && keyspace->held != 0;
    if (is_held) {
        stop_at_gate(http);
    }
    return is_held;
}

bool http_awaits_pause(struct http_session *http)
{
    http->is_write = !http->is_head && http->request.method != HTTP_METHOD_GET;
    http->awaits_pause = pause_applies(http->session->front, http->is_write);
    return http->awaits_pause;
}

bool http_awaits_turn(struct http_session *http)
{
    struct fair_share *share = &http->session->front->share;
    http->awaits_turn = !fair_share_admits_write(share, &http->place, body_weight(http)) ||
                        !fair_share_admits(share, &http->place, &(struct expectation){0});
    return http->awaits_turn;
}

/* Whether the request waits for its login, or for its user's maxrate. */
static bool awaits_user(const struct http_session *http)
{
    return http->session->login.is_waiting || http->session->meter.is_waiting;
}

static bool must_hold(const struct http_session *http)
{
    return awaits_user(http) || http->awaits_swap || http->awaits_pause || http->awaits_turn;
}

static void serve(struct http_session *http)
{
    http->awaits_swap = false;
    http->awaits_pause = false;
    http->awaits_turn = false;
    http->is_write = false;
    if (!http_origin_admits(http)) {
        return;
    }
    const bool is_native = http->dialect == &http_native;
    if (!is_native && http->session->front->swapping.held != 0) {
        stop_at_gate(http); /* These requests name no keyspace, so they wait for any SWAPDB. */
    } else if (is_native || (!http_awaits_turn(http) && http_access_admits_dialect(http) &&
                             !http_awaits_pause(http))) {
        http->dialect->serve(http);
    }
}

static void serve_held(struct http_session *http)
{
    serve(http);
    if (!must_hold(http)) {
        buf_deinit(&http->held);
    }
}

void http_session_process(struct http_session *http)
{
    struct buf *input = &http->session->input;
    if (http->task != NULL && http->task->advance != NULL) {
        http->task->advance(http->task);
    }
    if (http->held.data != NULL && !awaits_user(http)) {
        serve_held(http);
    }
    while (has_room(http) && buf_size(input) > 0) {
        size_t consumed = 0;
        const int result = http_parse(&http->parser, input->data + input->start, buf_size(input),
                                      &http->request, &consumed);
        if (result == Q_EAGAIN && !http_access_admits_body(http)) {
            break;
        }
        if (result == Q_EAGAIN && http->parser.expects_continue) {
            http->parser.expects_continue = false;
            buf_append_text(&http->output, advance);
        }
        if (result == Q_EAGAIN) {
            break;
        }
        if (result != Q_OK) {
            refuse_input(http);
            break;
        }
        if (http->request.expects_continue) {
            buf_append_text(&http->output, advance);
        }
        http->is_counted = false;
        http->is_head = http->request.method == HTTP_METHOD_HEAD;
        http->is_event_source =
            http->dialect == &http_native && http_changes_is_event_source(&http->request);
        http->close_after = !http->request.keep_alive;
        http->is_last =
            http->is_overflow || (http->session->is_finishing && consumed == buf_size(input));
        if (http_overflow_admits(http)) {
            serve(http);
        }
        if (must_hold(http)) {
            hold_request(http, consumed);
        } else {
            buf_trim(input, consumed);
        }
    }
    if (http->is_closing) {
        buf_clear(input);
    }
    fair_share_served(&http->session->front->share, &http->place, session_wake_waiter);
}

bool http_session_probe(struct http_session *http)
{
    /* A streaming task may be in the middle of its answer, and writes regularly anyway. */
    const bool has_begun = http->task != NULL && http->task->advance != NULL;
    if (!http->is_waiting || has_begun || http->request.minor == 0) {
        return false;
    }
    buf_append_text(&http->output, advance);
    return true;
}

size_t http_session_memory(const struct http_session *http)
{
    return http->kept.capacity + http->held.capacity +
           (http->task != NULL ? http->task->memory : 0);
}

bool http_session_is_full(const struct http_session *http)
{
    return !has_room(http);
}

bool http_session_wants_close(const struct http_session *http)
{
    return http->is_closing;
}
