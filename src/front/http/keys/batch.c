#include "front/http/keys/batch.h"

#include "base/os/heap.h"
#include "db/text/request_id.h"
#include "db/text/version_text.h"
#include "front/http/answer.h"
#include "front/http/json_text.h"
#include "front/http/keys/causal.h"
#include "front/http/keys/options.h"
#include "front/http/keys/value.h"
#include "front/http/refusal.h"
#include "front/resp/dispatch.h"
#include "front/resp/handlers.h"

#include <stdio.h>

/* Reads that may be in flight before the first reply shows their size. */
#define FIRST_READS 16

static const struct http_refusal TOO_BIG = {
    413, "too_big", "the results of this batch exceed 16 MiB; this operation did nothing"};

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
    const struct reply_item *item = &outcome->item;
    const enum op op = operation->command->op;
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
    } else if (!batch->writes && batch->results_size + item->bytes.size > BATCH_RESULTS_SIZE_MAX) {
        /* In a batch with writes, a later operation may have removed the value. */
        print_refusal(out, &TOO_BIG, bytes_of(NULL, 0));
    } else {
        print_done(out, op, outcome);
    }
    batch->results_size += buf_size(out);
}

void batch_answer(struct http_session *http, struct batch *batch)
{
    struct buf body = {0};
    (void)buf_reserve(&body, batch->results_size + batch->count + sizeof "{\"results\":[]}\n");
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

/* ---- running the commands ---- */

struct batch_task {
    struct http_task task;
    struct http_session *http;
    struct resp_session *resp; /* Owned. Runs the commands in the HTTP session's pipeline. */
    struct batch batch;
    struct node_request read; /* The options for reads and for writes. */
    struct node_request write;
    uint64_t deadline_ms;             /* Monotonic deadline of the whole batch. */
    char id[REQUEST_ID_SIZE_MAX + 1]; /* The batch's request id; empty = none. */
    size_t next;                      /* The first operation that was not begun. */
    bool is_submitting;               /* A reply that comes now must not free the task. */
};

static void abandon(struct http_task *base)
{
    struct batch_task *task = LIST_ITEM(base, struct batch_task, task);
    resp_session_free(task->resp);
    batch_deinit(&task->batch);
    heap_free(task);
}

/* Makes the command of an operation. The call borrows `args`. */
static struct call call_of(const struct batch_task *task,
                           const struct batch_operation *operation,
                           struct bytes args[3])
{
    args[0] = bytes_of_text(operation->command->name);
    args[1] = operation->key;
    args[2] = operation->value;
    const size_t count = operation->has_value ? 3 : 2;
    return (struct call){
        .resp = task->resp,
        .command = operation->command,
        .args = args,
        .arg_count = count,
        .out = &task->resp->scratch,
        .keyspace = node_keyspace(task->http->session->front->node->ctx, task->task.keyspace),
        .request = {.op = operation->command->op,
                    .flags = operation->flags,
                    .a = operation->number,
                    .b = operation->condition,
                    .args = args + 1,
                    .arg_count = count - 1}};
}

/* Call before answering. */
static void end_waiting(struct batch_task *task)
{
    http_task_ended(task->http);
    http_causal_add_header(task->http, task->write.token != NULL ? &task->write : &task->read);
}

static void advance(struct batch_task *task);

static void on_reply(struct node_request *request, struct bytes reply)
{
    const struct slot *slot = request->owner;
    struct http_session *http = slot->resp->session->http;
    struct batch_task *task = LIST_ITEM(http->task, struct batch_task, task);
    if (task->batch.is_atomic) {
        end_waiting(task);
        batch_answer_atomic(http, &task->batch, reply);
    } else {
        const struct http_outcome outcome = http_outcome_of(request, reply);
        batch_note(&task->batch, &task->batch.operations[slot->asked], &outcome);
    }
    dispatch_parsed_ended(request, reply);
    if (!task->is_submitting) {
        advance(task);
    }
}

/* Returns false if the operation must wait for earlier ones. One that has not begun by the client's
 * deadline is refused: the client may have written elsewhere by then, and a late write could undo
 * that. */
static bool submit_next(struct batch_task *task)
{
    static const struct http_refusal late = {503, "unavailable", "nothing was done; try again"};
    const uint64_t now_ms = front_now_ms(task->http->session->front);
    struct batch_operation *operation = &task->batch.operations[task->next];
    struct bytes args[3];
    struct call call = call_of(task, operation, args);
    if (call.keyspace == NULL || now_ms >= task->deadline_ms) {
        const bool is_dropped = call.keyspace == NULL;
        const struct bytes why =
            bytes_of_text(is_dropped ? "ERR the keyspace was dropped; nothing was done"
                                     : "the batch's time was over before this was begun");
        const struct http_refusal refusal = is_dropped ? http_refusal_of(why) : late;
        print_refusal(&operation->result, &refusal, why);
        task->batch.results_size += buf_size(&operation->result);
        return true;
    }
    if (task->batch.writes && task->batch.results_size > BATCH_RESULTS_SIZE_MAX) {
        print_refusal(&operation->result, &TOO_BIG, bytes_of(NULL, 0));
        return true;
    }
    const bool writes = op_writes(call.request.op);
    const struct node_request *options = writes ? &task->write : &task->read;
    call.request.keyspace = call.keyspace->id;
    call.request.level = options->request.level;
    call.request.max_stale_ms = options->request.max_stale_ms;
    /* With a shared id, two operations in one hash slot would be taken for duplicates. */
    char id[REQUEST_ID_SIZE_MAX + 1];
    if (writes && task->id[0] != '\0') {
        call.request.request_id =
            bytes_of(id, (size_t)snprintf(id, sizeof id, "%s_%zu", task->id, task->next));
    }
    return dispatch_parsed(
        &call, &(struct parsed_options){.done = on_reply,
                                        .number = task->next,
                                        .timeout_ms = (uint32_t)(task->deadline_ms - now_ms),
                                        .token = options->token});
}

/* Submits the operations that may begin now. After the last reply, answers and frees the task. */
static void advance(struct batch_task *task)
{
    task->is_submitting = true;
    while (task->next < task->batch.count && submit_next(task)) {
        task->next++;
    }
    task->is_submitting = false;
    task->task.memory =
        task->batch.size + task->batch.results_size + resp_session_memory(task->resp);
    if (task->resp->in_flight > 0) {
        return;
    }
    if (!task->batch.is_atomic) {
        end_waiting(task);
        batch_answer(task->http, &task->batch);
    }
    session_wake(task->http->session);
    abandon(&task->task);
}

/* Returns the text of the one error that was printed for a call. */
static struct bytes printed_error(const struct call *call)
{
    const struct bytes line = buf_bytes(call->out);
    return bytes_of(line.data + strlen("-"), line.size - strlen("-\r\n"));
}

/* Queues all operations, and submits their EXEC. Returns false after answering with an error. */
static bool submit_transaction(struct batch_task *task, const struct cluster_keyspace *keyspace)
{
    struct bytes args[3];
    for (; task->next < task->batch.count; task->next++) {
        struct call call = call_of(task, &task->batch.operations[task->next], args);
        if (!transaction_queue_parsed(&task->resp->transaction, &call)) {
            batch_refuse_atomic(task->http, task->next, printed_error(&call));
            return false;
        }
    }
    args[0] = bytes_of_text("exec");
    struct call exec = {.resp = task->resp,
                        .command = &command_rows[CMD_EXEC],
                        .args = args,
                        .arg_count = 1,
                        .out = &task->resp->scratch,
                        .keyspace = keyspace,
                        .request = task->write.request};
    exec.request.op = OP_EXEC;
    exec.request.flags = REQUEST_ALL_OR_NONE;
    if (!prepare_exec(&exec)) {
        http_refuse(task->http, printed_error(&exec));
        return false;
    }
    http_await(task->http, &task->task);
    task->is_submitting = true;
    const struct parsed_options options = {
        .done = on_reply, .timeout_ms = task->write.timeout_ms, .token = task->write.token};
    (void)dispatch_parsed(&exec, &options); /* Nothing is in flight, so it need not wait. */
    return true;
}

/* ---- the request ---- */

/* Returns false after answering with an error. */
static bool take_options(struct batch_task *task, const struct cluster_keyspace *keyspace)
{
    const struct batch *batch = &task->batch;
    if (batch->is_atomic && keyspace->engine == CLUSTER_ENGINE_LEADERLESS) {
        http_answer_error(task->http, 400, "needs_raft",
                          "an atomic batch needs a raft keyspace: a leaderless one has no order of "
                          "writes",
                          bytes_of_text(keyspace->name.text));
        return false;
    }
    task->read.request.op = OP_GET;
    task->write.request.op = OP_SET;
    if ((batch->reads && !batch->is_atomic &&
         !http_options_take(task->http, keyspace, &task->read)) ||
        ((batch->writes || batch->is_atomic) &&
         !http_options_take(task->http, keyspace, &task->write))) {
        return false;
    }
    const struct bytes id = task->write.request.request_id;
    const size_t suffix = sizeof "_999" - 1;
    if (id.size == 0 || batch->is_atomic) {
        return true;
    }
    char longest[REQUEST_ID_SIZE_MAX + sizeof "_999"];
    (void)snprintf(longest, sizeof longest, "%.*s_999", (int)id.size, (const char *)id.data);
    if (!request_id_is_sound(bytes_of(longest, id.size + suffix))) {
        http_answer_error(task->http, 400, "bad_id",
                          "the name in the Idempotency-Key of a batch has at most 36 characters: "
                          "each operation gets an id of its own, which is this one and _N",
                          id);
        return false;
    }
    memcpy(task->id, id.data, id.size);
    return true;
}

static void set_deadline(struct batch_task *task)
{
    const struct front *front = task->http->session->front;
    const struct node_request *any = task->batch.writes ? &task->write : &task->read;
    task->deadline_ms =
        front_now_ms(front) +
        (any->timeout_ms > 0 ? any->timeout_ms : node_request_timeout_ms(front->node->ctx));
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
    usage_add_requests(&http->session->meter, batch.count);
    struct batch_task *task = heap_alloc(sizeof *task);
    task->task = (struct http_task){.abandon = abandon, .keyspace = keyspace->id};
    task->http = http;
    task->batch = batch;
    task->resp = resp_session_new(http->session);
    task->resp->keyspace = keyspace->id;
    task->resp->replies[RUN_READS].size = SESSION_OUTPUT_MAX / FIRST_READS;
    if (!take_options(task, keyspace) || (batch.is_atomic && !submit_transaction(task, keyspace))) {
        abandon(&task->task);
        return;
    }
    if (!batch.is_atomic) {
        set_deadline(task);
        http_await(http, &task->task);
    }
    advance(task);
}
