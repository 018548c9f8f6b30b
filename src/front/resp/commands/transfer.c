#include "front/resp/commands/transfer.h"

#include "base/inline.h"
#include "base/os/heap.h"
#include "db/command_options.h"
#include "db/reply_outcome.h"
#include "front/acl/resp_access.h"
#include "front/resp/causal.h"
#include "front/resp/handlers.h"
#include "front/resp/session.h"

#include <stdio.h>

#define ATTEMPTS_MAX 8
/* A step with an unknown outcome is repeated with the same request id, for much less time than ids
 * are remembered. */
#define REPEAT_EVERY_MS 250
#define REPEAT_FOR_MS   300000
/* After this time the client gets an error, but the move continues. */
#define CLIENT_WAIT_MS 10000
/* Leaves room in the request for a key and the options. */
#define PAYLOAD_SIZE_MAX (REQUEST_SIZE_MAX - 2 * KEY_SIZE_MAX)

enum stage { STAGE_READ, STAGE_WRITE, STAGE_DELETE, STAGE_UNDO };

struct transfer {
    struct resp_task base;
    struct list link; /* In front->transfers, once it runs. */
    struct front *front;
    struct router *router;
    const struct env *env;
    struct token *token; /* Borrowed: the session's; NULL once the client has gone. */
    struct node_request request;
    struct buf answer;
    struct buf from;
    struct buf to;
    struct buf payload;
    char id[REQUEST_ID_SIZE_MAX + 1]; /* Request id of the current step. */
    uint64_t random;
    uint64_t began_ms;
    uint64_t repeat_at_ms; /* When to repeat the step; 0 = a request is in flight. */
    uint32_t step_count;
    bool is_in_doubt; /* An earlier try of the step may have taken effect. */
    bool has_client;
    keyspace_id source;
    keyspace_id target;
    uint64_t value_size_max; /* The target keyspace's limit. */
    int64_t source_version;
    int64_t target_version;
    int64_t expires_ms; /* Expiry of the copy; 0 or less = never. */
    enum stage stage;
    uint32_t attempts;
    bool moves;
    bool replaces;
    bool is_asking; /* A reply that comes during the submit call is handled after it. */
};

static void free_transfer(struct transfer *transfer)
{
    list_remove(&transfer->link);
    buf_deinit(&transfer->payload);
    buf_deinit(&transfer->answer);
    buf_deinit(&transfer->from);
    buf_deinit(&transfer->to);
    heap_free(transfer);
}

static void cancel(struct transfer *transfer)
{
    if (transfer->repeat_at_ms == 0) {
        router_cancel(transfer->router, &transfer->request);
    }
    free_transfer(transfer);
}

/* A MOVE that may have written its copy continues without its client. The request in flight borrows
 * the session's token, so it is cancelled and repeated. */
static void abandon(struct resp_task *base)
{
    struct transfer *transfer = LIST_ITEM(base, struct transfer, base);
    if (!transfer->moves || transfer->stage == STAGE_READ) {
        cancel(transfer);
        return;
    }
    if (transfer->repeat_at_ms == 0) {
        router_cancel(transfer->router, &transfer->request);
    }
    transfer->has_client = false;
    transfer->token = NULL;
    transfer->is_in_doubt = true;
    transfer->repeat_at_ms = 1;
}

/* ---- requests ---- */

static void on_answer(struct node_request *request, struct bytes reply);

static void submit_stage(struct transfer *transfer, enum stage stage, struct request request)
{
    const bool is_at_source = stage == STAGE_READ || stage == STAGE_DELETE;
    request.keyspace = is_at_source ? transfer->source : transfer->target;
    if (transfer->repeat_at_ms == 0) {
        (void)snprintf(transfer->id, sizeof transfer->id, "%llu-move%llx.%u",
                       (unsigned long long)transfer->env->wall_ms(transfer->env->context),
                       (unsigned long long)transfer->random, (unsigned)++transfer->step_count);
        transfer->is_in_doubt = false;
    }
    if (transfer->moves && stage != STAGE_READ) {
        request.request_id = bytes_of_text(transfer->id);
    }
    transfer->repeat_at_ms = 0;
    transfer->stage = stage;
    transfer->request = (struct node_request){
        .request = request, .token = transfer->token, .done = on_answer, .owner = transfer};
    transfer->is_asking = true;
    router_submit(transfer->router, &transfer->request);
    transfer->is_asking = false;
}

static void read_source(struct transfer *transfer)
{
    const struct bytes key = buf_bytes(&transfer->from);
    transfer->attempts++;
    submit_stage(transfer, STAGE_READ,
                 (struct request){.op = OP_KEY_EXPORT, .args = &key, .arg_count = 1});
}

static void write_target(struct transfer *transfer)
{
    const int64_t expires_ms = transfer->expires_ms;
    uint8_t time[20];
    const struct bytes args[] = {
        buf_bytes(&transfer->to),
        bytes_of(time, bytes_from_int64(expires_ms > 0 ? expires_ms : 0, time)),
        buf_bytes(&transfer->payload), bytes_of_text("ABSTTL"), bytes_of_text("REPLACE")};
    submit_stage(transfer, STAGE_WRITE,
                 (struct request){.op = transfer->moves ? OP_MOVE_TO : OP_KEY_IMPORT,
                                  .a = (int64_t)transfer->value_size_max,
                                  .args = args,
                                  .arg_count = transfer->replaces ? 5 : 4});
}

/* Deletes the key if it has that version. MOVE keeps the key's name, so this works in both
 * databases. */
static void delete_version(struct transfer *transfer, enum stage stage, int64_t version)
{
    const struct bytes key = buf_bytes(&transfer->from);
    submit_stage(transfer, stage,
                 (struct request){.op = stage == STAGE_DELETE ? OP_MOVE_FROM : OP_DEL,
                                  .flags = REQUEST_IF_VERSION | REQUEST_SAY_VERSION,
                                  .b = version,
                                  .args = &key,
                                  .arg_count = 1});
}

/* ---- answers; each function either submits the next request or prints the reply ---- */

/* The next item of an answer; nil at its end. */
static struct reply_item take_item(struct reader *r)
{
    struct reply_item item;
    return reply_read(r, &item) ? item : (struct reply_item){.kind = REPLY_NIL};
}

static void after_read(struct transfer *transfer, struct reader *r, struct buf *out)
{
    transfer->source_version = take_item(r).integer;
    transfer->expires_ms = take_item(r).integer;
    const struct reply_item payload = take_item(r);
    if (payload.kind == REPLY_NIL) {
        resp_print_integer(out, 0);
    } else if (payload.kind != REPLY_BULK || payload.bytes.size > PAYLOAD_SIZE_MAX) {
        resp_print_error_format(out, "TOOBIG",
                                "a key of 32 MiB or more, or a bitmap above 16 MiB, cannot change "
                                "its database; nothing was done");
    } else {
        buf_clear(&transfer->payload);
        buf_append(&transfer->payload, payload.bytes);
        write_target(transfer);
    }
}

static void after_write(struct transfer *transfer, struct reader *r, struct buf *out)
{
    transfer->target_version = take_item(r).integer;
    if (transfer->moves) {
        delete_version(transfer, STAGE_DELETE, transfer->source_version);
    } else {
        resp_print_integer(out, 1);
    }
}

static void after_delete(struct transfer *transfer, struct reader *r, struct buf *out)
{
    if (take_item(r).kind == REPLY_INTEGER) {
        resp_print_integer(out, 1);
    } else {
        delete_version(transfer, STAGE_UNDO, transfer->target_version);
    }
}

static void after_undo(struct transfer *transfer, struct reader *r, struct buf *out)
{
    /* A copy that is gone and has not expired was deleted by a client, who may have used it. */
    const struct env *env = transfer->env;
    const bool is_undone =
        take_item(r).kind == REPLY_INTEGER ||
        (transfer->expires_ms > 0 && (uint64_t)transfer->expires_ms <= env->wall_ms(env->context));
    if (!is_undone || take_item(r).integer != VERSION_NONE) {
        resp_print_error_format(out, "OUTCOMEUNKNOWN",
                                "- the key was written in both databases during MOVE; both keep "
                                "what was written");
    } else if (transfer->attempts == ATTEMPTS_MAX || !transfer->has_client) {
        resp_print_error_format(out, "TRYAGAIN",
                                "the key is written too often to be moved; nothing was done");
    } else {
        read_source(transfer);
    }
}

/* Returns whether to repeat the step: giving up could leave the key in both databases, and a retry
 * can succeed. */
static bool must_repeat(const struct transfer *transfer, enum reply_outcome outcome)
{
    const bool may_pass = reply_outcome_is_transient(outcome) && outcome != REPLY_OUTCOME_REFUSED;
    return transfer->moves && may_pass && transfer->stage != STAGE_READ &&
           (transfer->stage != STAGE_WRITE || transfer->is_in_doubt);
}

static void after_error(struct transfer *transfer, struct bytes answer, struct buf *out)
{
    const struct bytes text = reply_error_text(answer);
    const uint64_t now_ms = transfer->env->monotonic_ms(transfer->env->context);
    const enum reply_outcome outcome = request_outcome(&transfer->request);
    transfer->is_in_doubt |= outcome == REPLY_OUTCOME_IN_DOUBT;
    if (must_repeat(transfer, outcome) && now_ms < transfer->began_ms + REPEAT_FOR_MS) {
        transfer->repeat_at_ms = now_ms + REPEAT_EVERY_MS;
    } else if (transfer->stage == STAGE_WRITE && transfer->request.error == ERROR_BUSYKEY) {
        resp_print_integer(out, 0);
    } else if (transfer->stage == STAGE_READ ||
               (transfer->stage == STAGE_WRITE && (!transfer->moves || !transfer->is_in_doubt))) {
        resp_print_error(out, text);
    } else {
        resp_print_error_format(out, "OUTCOMEUNKNOWN", "- the key may be in both databases (%.*s)",
                                (int)text.size, (const char *)text.data);
    }
}

static void take_step(struct transfer *transfer, struct bytes answer, struct buf *out)
{
    struct reader r = reader_of(answer);
    if (take_item(&r).kind != REPLY_ARRAY) {
        after_error(transfer, answer, out);
        return;
    }
    switch (transfer->stage) {
    case STAGE_READ: after_read(transfer, &r, out); break;
    case STAGE_WRITE: after_write(transfer, &r, out); break;
    case STAGE_DELETE: after_delete(transfer, &r, out); break;
    case STAGE_UNDO: after_undo(transfer, &r, out); break;
    }
}

/* Takes steps for as long as replies come at once. */
static void advance_transfer(struct transfer *transfer)
{
    struct buf out = {0};
    while (buf_size(&transfer->answer) > 0) {
        struct buf answer = buf_take_spare(&transfer->answer);
        take_step(transfer, buf_bytes(&answer), &out);
        buf_deinit(&answer);
    }
    if (buf_size(&out) > 0 && transfer->has_client) {
        resp_task_ended(&transfer->base, buf_bytes(&out));
    }
    if (buf_size(&out) > 0) {
        free_transfer(transfer);
    }
    buf_deinit(&out);
}

static void on_answer(struct node_request *request, struct bytes reply)
{
    struct transfer *transfer = request->owner;
    buf_append(&transfer->answer, reply);
    if (!transfer->is_asking) {
        advance_transfer(transfer);
    }
}

static void run(struct resp_task *base)
{
    struct transfer *transfer = LIST_ITEM(base, struct transfer, base);
    if (transfer->front->transfers.next == NULL) {
        list_init(&transfer->front->transfers);
    }
    list_append(&transfer->front->transfers, &transfer->link);
    read_source(transfer);
    advance_transfer(transfer);
}

bool transfers_use(const struct front *front, keyspace_id keyspace)
{
    const struct list *end = &front->transfers;
    for (struct list *at = end->next; at != NULL && at != end; at = at->next) {
        const struct transfer *transfer = LIST_ITEM(at, struct transfer, link);
        if (transfer->source == keyspace || transfer->target == keyspace) {
            return true;
        }
    }
    return false;
}

/* ---- repeating a step ---- */

static void release_client(struct transfer *transfer)
{
    if (transfer->has_client) {
        transfer->has_client = false;
        transfer->token = NULL;
        resp_task_ended(&transfer->base,
                        bytes_of_text("-OUTCOMEUNKNOWN - the key may be in both databases until "
                                      "their shards answer again\r\n"));
    }
}

static void repeat(struct transfer *transfer, uint64_t now_ms)
{
    if (now_ms >= transfer->began_ms + CLIENT_WAIT_MS) {
        release_client(transfer);
    }
    if (transfer->stage == STAGE_WRITE) {
        write_target(transfer);
    } else {
        delete_version(transfer, transfer->stage,
                       transfer->stage == STAGE_DELETE ? transfer->source_version
                                                       : transfer->target_version);
    }
    advance_transfer(transfer);
}

static struct transfer *next_to_repeat(const struct front *front)
{
    struct transfer *first = NULL;
    const struct list *end = &front->transfers;
    for (struct list *at = end->next; at != NULL && at != end; at = at->next) {
        struct transfer *transfer = LIST_ITEM(at, struct transfer, link);
        if (transfer->repeat_at_ms != 0 &&
            (first == NULL || transfer->repeat_at_ms < first->repeat_at_ms)) {
            first = transfer;
        }
    }
    return first;
}

uint64_t transfers_deadline(const struct front *front)
{
    const struct transfer *transfer = next_to_repeat(front);
    return transfer != NULL ? transfer->repeat_at_ms : UINT64_MAX;
}

void transfers_turn(struct front *front, uint64_t now_ms)
{
    while (transfers_deadline(front) <= now_ms) {
        repeat(next_to_repeat(front), now_ms);
    }
}

void transfers_stop(struct front *front)
{
    const struct list *end = &front->transfers;
    for (struct list *at = end->next; at != NULL && at != end;) {
        struct transfer *transfer = LIST_ITEM(at, struct transfer, link);
        at = at->next;
        release_client(transfer);
        cancel(transfer);
    }
}

/* ---- the command ---- */

static struct bytes word_at(const void *list, size_t index)
{
    const struct bytes *words = list;
    return words[index];
}

Q_NOINLINE static struct destination destination_of(const struct call *call)
{
    const struct key_words args = {
        .list = call->args + 1, .count = call->arg_count - 1, .at = word_at};
    return command_destination(call->command, &args);
}

bool transfer_names_database(const struct call *call, int64_t *out_number)
{
    if (call->command->id != CMD_MOVE && call->command->id != CMD_COPY) {
        return false;
    }
    const struct destination destination = destination_of(call);
    *out_number = destination.database;
    return destination.is_named && destination.database != call->resp->keyspace_number;
}

/* NULL after printing an error. */
static const struct cluster_keyspace *find_target(struct call *call,
                                                  int64_t number,
                                                  struct bytes to)
{
    const struct node_context *ctx = call->resp->session->front->node->ctx;
    const struct cluster_keyspace *target = number >= 0 && number <= CLUSTER_NUMBER_MAX
                                                ? node_keyspace_by_number(ctx, (uint16_t)number)
                                                : NULL;
    if (!call_has_map(call)) {
        return NULL;
    }
    if (target == NULL) {
        resp_print_error_format(call->out, "ERR", "DB index is out of range");
    } else if (target->id == call->keyspace->id) {
        resp_print_error_format(call->out, "ERR", "source and destination objects are the same");
    } else if (call->args[1].size > KEY_SIZE_MAX || to.size > KEY_SIZE_MAX) {
        resp_print_error_format(call->out, "TOOBIG", "a key may have at most %zu bytes",
                                KEY_SIZE_MAX);
    } else if (target->engine != CLUSTER_ENGINE_RAFT ||
               call->keyspace->engine != CLUSTER_ENGINE_RAFT) {
        resp_print_error_format(call->out, "ERR", "'%s' needs two raft keyspaces",
                                call->command->name);
    } else {
        return target;
    }
    return NULL;
}

struct resp_task *start_transfer(struct call *call)
{
    struct front *front = call->resp->session->front;
    const bool moves = call->command->id == CMD_MOVE;
    const struct bytes to = call->args[moves ? 1 : 2];
    struct destination destination = destination_of(call);
    if (!call_has_no_options(call) || (front->checks_access && !resp_access_has_keys(call))) {
        return NULL;
    }
    if (!destination.is_named) {
        /* This prints MOVE's error for an invalid number. */
        (void)call_integer(call, call->args[2], &destination.database);
        return NULL;
    }
    const struct cluster_keyspace *target = find_target(call, destination.database, to);
    if (target == NULL) {
        return NULL;
    }
    struct transfer *transfer = heap_alloc(sizeof *transfer);
    *transfer = (struct transfer){
        .base = {.run = run, .abandon = abandon, .runs_alone = true, .writes_keys = true},
        .front = front,
        .random = resp_session_random(call->resp),
        .began_ms = front_now_ms(front),
        .has_client = true,
        .router = front->node->router,
        .env = front->env,
        .token = resp_causal_token(call->resp),
        .source = call->keyspace->id,
        .target = target->id,
        .value_size_max = target->value_size_max,
        .moves = moves,
        .replaces = destination.replaces};
    buf_append(&transfer->from, call->args[1]);
    buf_append(&transfer->to, to);
    return &transfer->base;
}
