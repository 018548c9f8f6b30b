/* Runs an HTTP batch as one transaction: all of it takes effect, or nothing. */
#include "base/check.h"
#include "base/os/heap.h"
#include "db/text/version_text.h"
#include "db/transaction.h"
#include "front/http/answer.h"
#include "front/http/keys/batch.h"
#include "front/http/keys/causal.h"
#include "front/http/keys/options.h"
#include "front/http/refusal.h"
#include "front/stats/metrics.h"
#include "node/control/health/local_status.h"
#include "node/control/health/routing_hints.h"

#include <stdio.h>

struct atomic {
    struct http_task task;
    struct http_session *http;
    struct node_request ask;
    struct batch batch;
    struct http_timer timer;
};

static void atomic_free(struct atomic *atomic)
{
    batch_deinit(&atomic->batch);
    heap_free(atomic);
}

static void abandon(struct http_task *task)
{
    struct atomic *atomic = LIST_ITEM(task, struct atomic, task);
    router_cancel(atomic->http->session->front->node->router, &atomic->ask);
    atomic_free(atomic);
}

/* ---- the answer ---- */

/* Returns the index of the operation that has the transaction's condition number `watch`. */
static size_t find_condition(const struct batch *batch, size_t watch)
{
    size_t at = 0;
    for (; at < batch->count; at++) {
        const bool has_condition = (batch->operations[at].flags & REQUEST_IF_VERSION) != 0;
        if (has_condition && watch-- == 0) {
            break;
        }
    }
    return at;
}

static void answer_changed(struct atomic *atomic, size_t watch, hlc_time hlc)
{
    const struct dot version = {.hlc = hlc, .origin = ORIGIN_RAFT};
    char text[VERSION_TEXT_SIZE] = "";
    char detail[VERSION_TEXT_SIZE + 40];
    if (hlc != 0) {
        version_print(version, text);
    }
    (void)snprintf(detail, sizeof detail, "operations[%zu] %s",
                   find_condition(&atomic->batch, watch), text);
    http_answer_error(atomic->http, 412, "condition_failed", http_condition_why(version),
                      bytes_of_text(detail));
}

static void answer_failed(struct http_session *http, size_t place, struct bytes error)
{
    const struct http_refusal refusal = http_refusal_of(error);
    char detail[400];
    (void)snprintf(detail, sizeof detail, "operations[%zu] %.*s", place,
                   (int)(error.size < 300 ? error.size : 300), (const char *)error.data);
    http_answer_error(http, refusal.status, refusal.error, refusal.message, bytes_of_text(detail));
}

/* The reply is [[replies]] on success, or else the index and cause of the failure
 * (db/transaction.h). */
static void answer(struct atomic *atomic, struct bytes reply)
{
    struct http_session *http = atomic->http;
    struct batch *batch = &atomic->batch;
    struct reader r = reader_of(reply);
    struct reply_item item = {0};
    struct reply_item first = {0};
    const bool is_read = reply_read(&r, &item);
    if (is_read && item.kind == REPLY_ERROR) {
        http_refuse(http, item.bytes);
        return;
    }
    if (!is_read || item.kind != REPLY_ARRAY || !reply_read(&r, &first)) {
        http_answer_error(http, 500, "internal", "the node gave no answer", bytes_of(NULL, 0));
        return;
    }
    if (item.integer == 1) {
        for (size_t i = 0; i < batch->count; i++) {
            struct batch_operation *operation = &batch->operations[i];
            /* All conditions were checked beforehand, so a nil reply does not mean that one
             * failed. */
            const struct http_outcome outcome =
                http_outcome_read(&r, REQUEST_SAY_VERSION, (struct dot){0});
            batch_note(batch, operation, &outcome);
        }
        batch_answer(http, batch);
        return;
    }
    (void)reply_read(&r, &item);
    if (item.kind == REPLY_ERROR) {
        answer_failed(http, (size_t)first.integer, item.bytes);
    } else {
        answer_changed(atomic, (size_t)first.integer, (hlc_time)item.integer);
    }
}

static void on_reply(struct node_request *ask, struct bytes reply)
{
    struct atomic *atomic = ask->owner;
    struct http_session *http = atomic->http;
    metrics_check(http->session->front->metrics, reply);
    http_timer_stop(http, &atomic->timer, ask);
    http_task_ended(http);
    http_causal_add_header(http, ask);
    answer(atomic, reply);
    atomic_free(atomic);
    session_wake(http->session);
}

/* ---- the request ---- */

/* Checks that the keys may be in one transaction, and otherwise answers 400. Where transactions
 * cannot cross shards, all keys must have the same position in the keyspace's placement. With a
 * request id they must also share a hash slot, because ids are remembered per slot; under a
 * placement other than slots, that is a separate condition. */
static bool are_together(struct atomic *atomic, const struct cluster_keyspace *keyspace)
{
    const struct node_context *ctx = atomic->http->session->front->node->ctx;
    const struct batch *batch = &atomic->batch;
    const struct bytes first = batch->operations[0].key;
    const uint64_t point = node_point_of_key(ctx, keyspace->id, first);
    const bool has_id =
        atomic->ask.request.request_id.size > 0 && !keyspace_crosses_shards(ctx, keyspace);
    for (size_t i = 1; i < batch->count; i++) {
        const struct bytes key = batch->operations[i].key;
        if ((keyspace_has_slot_rule(ctx, keyspace) &&
             node_point_of_key(ctx, keyspace->id, key) != point) ||
            (has_id && slot_of_key(key) != slot_of_key(first))) {
            char detail[40];
            (void)snprintf(detail, sizeof detail, "operations[%zu]", i);
            http_answer_error(
                atomic->http, 400, "cross_slot",
                "the keys of an atomic batch are in one hash slot: give them the same "
                "{hash tag}; nothing was done",
                bytes_of_text(detail));
            return false;
        }
    }
    return true;
}

/* Returns the operation without its condition, which the transaction lists before the commands. */
static struct request command_of(const struct batch_operation *operation, struct bytes args[2])
{
    struct request command = batch_request(operation, args);
    command.flags &= ~(uint32_t)REQUEST_IF_VERSION;
    command.b = 0;
    return command;
}

static size_t size_of_commands(const struct batch *batch)
{
    size_t size = 0;
    for (size_t i = 0; i < batch->count; i++) {
        struct bytes args[2];
        const struct request command = command_of(&batch->operations[i], args);
        size += request_encoded_size(&command);
    }
    return size;
}

/* The buffers that the transaction's arguments point into. */
struct encoding {
    struct bytes *args;
    size_t arg_count;
    uint8_t *versions; /* VERSION_SIZE for each condition. */
    uint8_t *commands;
};

static void add_conditions(const struct batch *batch, struct encoding *out)
{
    uint8_t *place = out->versions;
    for (size_t i = 0; i < batch->count; i++) {
        const struct batch_operation *operation = &batch->operations[i];
        if ((operation->flags & REQUEST_IF_VERSION) != 0) {
            struct writer w = writer_of(place, VERSION_SIZE);
            write_u64(&w, (uint64_t)operation->condition);
            out->args[out->arg_count++] = operation->key;
            out->args[out->arg_count++] = bytes_of(place, VERSION_SIZE);
            place += VERSION_SIZE;
        }
    }
}

static void add_commands(const struct batch *batch, struct encoding *out)
{
    uint8_t *place = out->commands;
    for (size_t i = 0; i < batch->count; i++) {
        struct bytes args[2];
        const struct request command = command_of(&batch->operations[i], args);
        const size_t size = request_encoded_size(&command);
        struct writer w = writer_of(place, size);
        request_encode(&command, &w);
        Q_CHECK(!w.failed && writer_size(&w) == size);
        out->args[out->arg_count++] = bytes_of(place, size);
        place += size;
    }
}

static void submit(struct atomic *atomic)
{
    const struct batch *batch = &atomic->batch;
    struct request *exec = &atomic->ask.request;
    struct encoding encoding = {.args =
                                    heap_alloc_raw((1 + 3 * batch->count) * sizeof *encoding.args),
                                .versions = heap_alloc_raw(batch->count * VERSION_SIZE),
                                .commands = heap_alloc_raw(size_of_commands(batch))};
    encoding.args[encoding.arg_count++] = batch->operations[0].key;
    add_conditions(batch, &encoding);
    exec->a = (int64_t)(encoding.arg_count - 1) / 2;
    add_commands(batch, &encoding);
    exec->flags = REQUEST_ALL_OR_NONE;
    exec->args = encoding.args;
    exec->arg_count = encoding.arg_count;
    http_timer_start(atomic->http, &atomic->timer, &atomic->ask);
    /* The request may complete within router_submit, which frees the batch. */
    atomic->ask.may_skip_log = true;
    atomic->ask.pipeline = &atomic->http->session->pipeline;
    router_submit(atomic->http->session->front->node->router, &atomic->ask);
    heap_free(encoding.commands);
    heap_free(encoding.versions);
    heap_free(encoding.args);
}

void batch_begin_atomic(struct http_session *http,
                        const struct cluster_keyspace *keyspace,
                        struct batch *batch)
{
    struct atomic *atomic = heap_alloc(sizeof *atomic);
    atomic->http = http;
    atomic->batch = *batch;
    atomic->task =
        (struct http_task){.abandon = abandon, .memory = batch->size, .keyspace = keyspace->id};
    atomic->ask =
        (struct node_request){.request = {.op = OP_EXEC}, .done = on_reply, .owner = atomic};
    if (keyspace->engine == CLUSTER_ENGINE_LEADERLESS) {
        http_answer_error(http, 400, "needs_raft",
                          "an atomic batch needs a raft keyspace: a leaderless one has no order of "
                          "writes",
                          bytes_of_text(keyspace->name.text));
        atomic_free(atomic);
        return;
    }
    if (!http_options_take(http, keyspace, &atomic->ask) || !are_together(atomic, keyspace)) {
        atomic_free(atomic);
        return;
    }
    http_await(http, &atomic->task);
    submit(atomic);
}
