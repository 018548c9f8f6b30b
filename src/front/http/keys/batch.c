#include "front/http/keys/batch.h"

#include "base/check.h"
#include "base/os/heap.h"
#include "db/text/request_id.h"
#include "db/text/version_text.h"
#include "front/http/answer.h"
#include "front/http/json_text.h"
#include "front/http/keys/causal.h"
#include "front/http/keys/options.h"
#include "front/http/keys/value.h"
#include "front/http/refusal.h"
#include "front/stats/metrics.h"
#include "node/control/health/local_status.h"

#include <stdio.h>

/* Most requests of one batch in flight at a time. */
#define IN_FLIGHT_MAX 16

/* ---- results ---- */

static void print_refusal(struct buf *out, const struct http_refusal *refusal, struct bytes detail)
{
    buf_append_format(out, "{\"status\":%d,\"error\":\"%s\",\"message\":\"%s\",\"detail\":",
                      refusal->status, refusal->error, refusal->message);
    json_text_print(out, detail);
    buf_append_text(out, "}");
}

static void print_done(struct buf *out, enum op op, const struct http_outcome *outcome)
{
    const struct reply_item *item = &outcome->item;
    buf_append_text(out, "{\"status\":200");
    if (outcome->version.hlc != 0) {
        char version[VERSION_TEXT_SIZE];
        version_print(outcome->version, version);
        buf_append_format(out, ",\"version\":\"%s\"", version);
    }
    if (op == OP_GET) {
        buf_append_text(out, ",");
        http_value_print(out, item->bytes);
    } else if (op == OP_APPEND || op == OP_INCRBY) {
        buf_append_format(out, ",\"%s\":%lld", op == OP_APPEND ? "size" : "number",
                          (long long)item->integer);
    }
    buf_append_text(out, "}");
}

void batch_note(struct batch *batch,
                struct batch_operation *operation,
                const struct http_outcome *outcome)
{
    static const struct http_refusal no_key = {404, "no_key", "there is no such key"};
    static const struct http_refusal too_big = {
        413, "too_big", "the results of this batch exceed 16 MiB: ask for this key by itself"};
    const struct reply_item *item = &outcome->item;
    const enum op op = operation->op;
    struct buf *out = &operation->result;
    if (!outcome->is_read || item->kind == REPLY_ERROR) {
        const struct bytes text =
            outcome->is_read ? item->bytes : bytes_of_text("ERR the node gave no answer");
        const struct http_refusal refusal = http_refusal_of(text);
        print_refusal(out, &refusal, text);
    } else if (outcome->is_refused) {
        char version[VERSION_TEXT_SIZE] = "";
        if (outcome->version.hlc != 0) {
            version_print(outcome->version, version);
        }
        const struct http_refusal refusal = {412, "condition_failed",
                                             http_condition_why(outcome->version)};
        print_refusal(out, &refusal, bytes_of_text(version));
    } else if ((op == OP_GET && item->kind == REPLY_NIL) || (op == OP_DEL && item->integer == 0)) {
        print_refusal(out, &no_key, bytes_of(NULL, 0));
    } else if (op == OP_GET && batch->results_size + item->bytes.size > BATCH_RESULTS_SIZE_MAX) {
        print_refusal(out, &too_big, bytes_of(NULL, 0));
    } else {
        print_done(out, op, outcome);
    }
    batch->results_size += buf_size(out);
}

void batch_answer(struct http_session *http, struct batch *batch)
{
    struct buf body = {0};
    buf_append_text(&body, "{\"results\":[");
    for (size_t i = 0; i < batch->count; i++) {
        buf_append_text(&body, i > 0 ? "," : "");
        buf_append(&body, buf_bytes(&batch->operations[i].result));
        buf_deinit(&batch->operations[i].result);
    }
    buf_append_text(&body, "]}\n");
    http_answer(http, 200, buf_bytes(&body));
    buf_deinit(&body);
}

/* ---- a non-atomic batch: one request per operation ---- */

struct run;

struct place {
    struct run *run;
    size_t operation;
    struct node_request ask;
    struct http_timer timer;
    bool is_busy;
};

struct run {
    struct http_task task;
    struct http_session *http;
    struct batch batch;
    struct node_request read; /* Templates with the options for reads and for writes. */
    struct node_request write;
    uint64_t deadline_ms;             /* Monotonic deadline of the whole batch. */
    char id[REQUEST_ID_SIZE_MAX + 1]; /* The batch's request id; empty = none. */
    size_t next;                      /* The first operation that was not begun. */
    size_t in_flight;
    bool is_writing; /* The requests in flight are writes. */
    bool is_walking; /* `walk` is on the stack, and must not be re-entered. */
    struct place places[IN_FLIGHT_MAX];
};

static void run_free(struct run *run)
{
    batch_deinit(&run->batch);
    heap_free(run);
}

static void abandon(struct http_task *task)
{
    struct run *run = LIST_ITEM(task, struct run, task);
    for (size_t i = 0; i < IN_FLIGHT_MAX; i++) {
        if (run->places[i].is_busy) {
            router_cancel(run->http->session->front->node->router, &run->places[i].ask);
        }
    }
    run_free(run);
}

static void on_reply(struct node_request *ask, struct bytes reply);

/* Derives a request id for each operation. With a shared id, two operations in one hash slot would
 * be taken for duplicates. */
static struct bytes print_id(const struct run *run, char out[REQUEST_ID_SIZE_MAX + 1])
{
    const int size = run->id[0] != '\0'
                         ? snprintf(out, REQUEST_ID_SIZE_MAX + 1, "%s_%zu", run->id, run->next)
                         : 0;
    return bytes_of(out, (size_t)size);
}

/* What is left of the batch's time. */
static uint32_t time_left(const struct run *run)
{
    const struct env *env = run->http->session->front->env;
    const uint64_t now_ms = env->monotonic_ms(env->context);
    return now_ms < run->deadline_ms ? (uint32_t)(run->deadline_ms - now_ms) : 0;
}

/* Refuses the operations that have not begun by the client's deadline. The client may have written
 * elsewhere by then, and a late write could undo that. */
static void refuse_rest(struct run *run)
{
    static const struct http_refusal late = {503, "unavailable", "nothing was done; try again"};
    while (run->next < run->batch.count) {
        struct buf *out = &run->batch.operations[run->next++].result;
        print_refusal(out, &late, bytes_of_text("the batch's time was over before this was begun"));
        run->batch.results_size += buf_size(out);
    }
}

static void begin_next(struct run *run, uint32_t timeout_ms)
{
    const struct front *front = run->http->session->front;
    const struct batch_operation *operation = &run->batch.operations[run->next];
    const bool writes = op_writes(operation->op);
    struct place *place = run->places;
    while (place->is_busy) {
        place++;
    }
    struct bytes args[2];
    char id[REQUEST_ID_SIZE_MAX + 1] = "";
    const struct node_request *base = writes ? &run->write : &run->read;
    place->ask = *base;
    place->ask.timeout_ms = timeout_ms;
    place->ask.request = batch_request(operation, args);
    place->ask.request.keyspace = base->request.keyspace;
    place->ask.request.level = base->request.level;
    place->ask.request.max_stale_ms = base->request.max_stale_ms;
    place->ask.request.request_id = writes ? print_id(run, id) : bytes_of(NULL, 0);
    place->ask.done = on_reply;
    place->ask.owner = place;
    place->ask.pipeline = &run->http->session->pipeline;
    place->run = run;
    place->operation = run->next++;
    place->is_busy = true;
    http_timer_start(run->http, &place->timer, &place->ask);
    run->is_writing = writes;
    run->in_flight++;
    router_submit(front->node->router, &place->ask);
}

static bool may_begin(const struct run *run)
{
    return run->next < run->batch.count && run->in_flight < IN_FLIGHT_MAX &&
           (run->in_flight == 0 ||
            run->is_writing == op_writes(run->batch.operations[run->next].op));
}

static void walk(struct run *run)
{
    run->is_walking = true;
    while (may_begin(run)) {
        const uint32_t left_ms = time_left(run);
        if (left_ms > 0) {
            begin_next(run, left_ms);
        } else {
            refuse_rest(run);
        }
    }
    run->is_walking = false;
    if (run->in_flight > 0) {
        return;
    }
    struct http_session *http = run->http;
    http_task_ended(http);
    http_causal_add_header(http, run->write.token != NULL ? &run->write : &run->read);
    batch_answer(http, &run->batch);
    run_free(run);
    session_wake(http->session);
}

static void on_reply(struct node_request *ask, struct bytes reply)
{
    struct place *place = ask->owner;
    struct run *run = place->run;
    metrics_check(run->http->session->front->metrics, reply);
    http_timer_stop(run->http, &place->timer, ask);
    const struct http_outcome outcome = http_outcome_of(ask, reply);
    batch_note(&run->batch, &run->batch.operations[place->operation], &outcome);
    place->is_busy = false;
    run->in_flight--;
    run->task.memory = run->batch.size + run->batch.results_size;
    session_wake(run->http->session); /* Makes the session recheck its memory use. */
    if (!run->is_walking) {
        walk(run);
    }
}

/* ---- the request ---- */

static void set_deadline(struct run *run)
{
    const struct front *front = run->http->session->front;
    const struct node_request *any = run->batch.writes ? &run->write : &run->read;
    run->deadline_ms =
        front->env->monotonic_ms(front->env->context) +
        (any->timeout_ms > 0 ? any->timeout_ms : node_request_timeout_ms(front->node->ctx));
}

/* Returns false after answering with an error. */
static bool take_options(struct run *run, const struct cluster_keyspace *keyspace)
{
    run->read.request.op = OP_GET;
    run->write.request.op = OP_SET;
    if ((run->batch.reads && !http_options_take(run->http, keyspace, &run->read)) ||
        (run->batch.writes && !http_options_take(run->http, keyspace, &run->write))) {
        return false;
    }
    const struct bytes id = run->write.request.request_id;
    const size_t suffix = sizeof "_999" - 1;
    if (id.size == 0) {
        return true;
    }
    char longest[REQUEST_ID_SIZE_MAX + sizeof "_999"];
    (void)snprintf(longest, sizeof longest, "%.*s_999", (int)id.size, (const char *)id.data);
    if (!request_id_is_sound(bytes_of(longest, id.size + suffix))) {
        http_answer_error(run->http, 400, "bad_id",
                          "the name in the Idempotency-Key of a batch has at most 36 characters: "
                          "each operation gets an id of its own, which is this one and _N",
                          id);
        return false;
    }
    memcpy(run->id, id.data, id.size);
    return true;
}

void http_batch_post(struct http_session *http, const struct http_words *words)
{
    if (!http_options_type_is(&http->request, "APPLICATION/JSON")) {
        http_answer_error(http, 415, "bad_type", "send Content-Type: application/json",
                          bytes_of(NULL, 0));
        return;
    }
    const struct cluster_keyspace *keyspace = http_options_keyspace(http, words->at[0]);
    struct batch batch;
    if (keyspace == NULL || !batch_read(http, keyspace, &batch)) {
        return;
    }
    if (batch.is_atomic) {
        batch_begin_atomic(http, keyspace, &batch);
        return;
    }
    struct run *run = heap_alloc(sizeof *run);
    run->http = http;
    run->batch = batch;
    run->task =
        (struct http_task){.abandon = abandon, .memory = batch.size, .keyspace = keyspace->id};
    if (!take_options(run, keyspace)) {
        run_free(run);
        return;
    }
    set_deadline(run);
    http_await(http, &run->task);
    walk(run);
}
