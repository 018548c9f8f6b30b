#include "front/resp/dispatch.h"

#include "base/check.h"
#include "base/inline.h"
#include "base/mark.h"
#include "base/os/heap.h"
#include "db/reply.h"
#include "db/text/request_id.h"
#include "front/acl/directory.h"
#include "front/acl/resp_access.h"
#include "front/request_level.h"
#include "front/resp/causal.h"
#include "front/resp/cluster/isolation.h"
#include "front/resp/cluster/sentinel.h"
#include "front/resp/cluster/topology.h"
#include "front/resp/commands/pause.h"
#include "front/resp/commands/publish.h"
#include "front/resp/commands/select.h"
#include "front/resp/deferred.h"
#include "front/resp/halt.h"
#include "front/resp/handlers.h"
#include "front/resp/observe.h"
#include "front/resp/options.h"
#include "front/resp/reply_queue.h"
#include "front/resp/scripts/scripts.h"
#include "front/session/failed_writes.h"
#include "front/stats/metrics.h"
#include "front/subcommand.h"
#include "front/tracking/tracking.h"
#include "node/leaderless/rounds/retry.h"

/* --- Replies --- */

static void end_write(struct slot *slot)
{
    struct fair_share *share = &slot->resp->session->front->share;
    if (slot->write_size > 0) {
        fair_share_end_write(share, slot->write_size);
        slot->write_size = 0;
        fair_share_call(share, session_wake_waiter);
    }
}

/* Updates the expected reply size. A large reply raises it at once, and it decays over some tens of
 * small replies. */
static void expect_replies_like(struct resp_session *resp, enum run run, size_t size)
{
    struct expectation *replies = &resp->replies[run];
    const size_t faded = replies->is_known ? replies->size - replies->size / 8 : 0;
    replies->size = size > faded ? size : faded;
    replies->is_known = true;
}

static void print_reply(const struct slot *slot, struct buf *out, struct bytes reply)
{
    if (slot->node_request.request.op == OP_EXEC && reply.size > 0 &&
        reply.data[0] == REPLY_ARRAY) {
        resp_print_exec(out, slot->protocol, slot->adapters, deferred_replies(slot),
                        slot->adapter_count, reply);
    } else {
        resp_print_reply(out, slot->protocol, slot->adapt, reply);
    }
}

static bool is_error(struct bytes reply)
{
    return reply.size > 0 && reply.data[0] == REPLY_ERROR;
}

bool front_call_waiting(struct front *front)
{
    fair_share_call(&front->share, session_wake_waiter);
    return !list_is_empty(&front->share.memory_ones);
}

/* Returns whether to refuse an unexpectedly large reply, because there is no memory to keep it
 * until the client reads it. The next request then expects a large reply, and waits for memory. */
static bool is_too_much(const struct resp_session *resp, enum op op, struct bytes reply)
{
    const struct budget *memory = resp->session->front->share.memory;
    return reply.size >= FAIR_BULK_MIN && memory != NULL && !resp->place.is_reader &&
           !op_writes(op) && budget_is_too_small(memory, reply.size);
}

/* A blocking command does not count against the limits on requests in flight, and its waiting time
 * is not measured. */
static void begin_request(struct slot *slot, const struct call *call, struct dispatch_batch *batch)
{
    struct resp_session *resp = slot->resp;
    struct front *front = resp->session->front;
    if (call_may_wait(call)) {
        resp_blocking_begin(slot);
        return;
    }
    slot->bulk = fair_share_begin(&front->share, resp->replies[resp->run].size);
    slot->node_request.shares_clock = batch->last != NULL;
    if (batch->last == NULL) {
        batch->began_us = metrics_begin(front->metrics);
    }
    slot->began_us = batch->began_us;
}

static void end_request(struct slot *slot)
{
    if (slot == slot->resp->blocking.slot) {
        slot->began_us = metrics_begin(slot->resp->session->front->metrics);
        resp_blocking_end(slot->resp);
    } else {
        fair_share_end(&slot->resp->session->front->share, slot->bulk);
    }
}

/* Handles the node's reply to a slot's request. May be called from within router_submit. */
Q_FLATTEN static void on_reply(struct node_request *request, struct bytes reply)
{
    struct slot *slot = request->owner;
    struct resp_session *resp = slot->resp;
    Q_CHECK(!slot->is_done && resp->in_flight > 0);
    if (resp_publish_committed(slot, reply) || deferred_begin(slot, reply)) {
        return;
    }
    resp->in_flight--;
    slot->is_silent |= resp_blocking_is_abandoned(slot, reply);
    end_request(slot);
    fair_share_call(&resp->session->front->share, session_wake_waiter);
    resp_count_answered(slot, reply);
    if (op_writes(request->request.op) && !is_error(reply)) {
        written_note(&resp->written, resp->session->front->node->ctx, request, slot->level);
    } else if (op_writes(request->request.op)) {
        failed_writes_note_slot(slot);
    }
    resp->session->listener->forwarded += request->forwarded_to != NODE_NONE ? 1 : 0;
    const bool is_refused = !slot->is_silent && is_too_much(resp, request->request.op, reply);
    resp->place.has_large |= reply.size >= FAIR_BULK_MIN && !is_refused;
    expect_replies_like(resp, slot->run, reply.size);
    if (request->request.op == OP_VERSIONS) {
        transaction_watched_reply(&resp->transaction, slot->asked, reply);
    }
    if (!slot->is_silent) {
        struct buf *out = slot_reply(slot);
        if (is_refused) {
            pipeline_note_outcome(&resp->session->pipeline, REPLY_OUTCOME_REFUSED);
            resp_print_error_format(out, "BUSY",
                                    "replies that clients have not read fill client-memory-max; "
                                    "nothing was done, ask again");
        } else if (slot->wants_meta && !is_error(reply)) {
            resp_print_array(out, 5);
            print_reply(slot, out, reply);
            resp_causal_print_meta(slot, out);
        } else {
            print_reply(slot, out, reply);
        }
    }
    if (slot->adapters != NULL) {
        heap_free(slot->adapters);
        slot->adapters = NULL;
        slot_drop_slow_notes(slot);
    }
    deferred_end(slot);
    if (slot->tracked != NULL) {
        tracking_answered(slot, is_refused || is_error(reply));
    }
    end_write(slot);
    slot_finish(slot);
    session_wake(resp->session);
}

void dispatch_cancel_all(struct resp_session *resp)
{
    struct fair_share *share = &resp->session->front->share;
    for (size_t i = 0; i < resp->slot_count; i++) {
        struct slot *slot = slot_at(resp, i);
        fair_share_end_write(share, slot->write_size);
        if (!slot->is_done && slot->task != NULL) {
            slot->task->abandon(slot->task);
        } else if (!slot->is_done) {
            Q_MARK(FRONT_CANCELLED);
            end_request(slot);
            router_cancel(resp->session->front->node->router, &slot->node_request);
        }
        slot->write_size = 0;
        slot->task = NULL;
        slot->is_done = true;
        buf_clear(&slot->text);
    }
    fair_share_leave(share, &resp->place, session_wake_waiter);
    fair_share_call(share, session_wake_waiter);
}

/* --- Replies of the front end itself --- */

/* Returns whether CLIENT REPLY suppresses the reply to the current command. */
static bool is_silent(const struct resp_session *resp)
{
    return resp->replies_off || resp->skip_this;
}

/* Makes `printed` the reply of the command being served. `command` may be NULL. */
Q_NOINLINE static void dispatch_answer(struct resp_session *resp,
                                       const struct command *command,
                                       struct bytes printed)
{
    resp_count_printed(resp, command, 0, printed);
    halt_on_error(resp, command, printed, resp->session->pipeline.last_ticket);
    const struct immediate_reply reply = reply_queue_begin(resp);
    buf_append(reply.out, printed);
    reply_queue_end(resp, reply, is_silent(resp));
}

void dispatch_refuse_input(struct resp_session *resp, struct bytes printed)
{
    if (!resp->is_closing) {
        resp->served++;
        dispatch_answer(resp, NULL, printed);
        reply_queue_close(resp);
    }
}

/* --- Commands --- */

/* Returns whether the command is forbidden because the client is subscribed. In RESP2 it could not
 * tell a reply from a message. */
static bool is_only_listening(const struct call *call)
{
    return call->command != NULL && call->protocol == RESP2 &&
           (call->command->flags & COMMAND_SUBSCRIBED) == 0 && subscriptions_are_there(call->resp);
}

Q_NOINLINE static void serve_here(struct call *call)
{
    const struct immediate_reply reply = reply_queue_begin(call->resp);
    call->out = reply.out;
    uint64_t began_us = 0;
    if (call->command == NULL) {
        call_print_unknown(call);
    } else if (is_only_listening(call)) {
        resp_print_error_format(
            call->out, "ERR",
            "Can't execute '%s': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / "
            "QUIT / RESET are allowed in this context",
            call->command->name);
    } else if (!call_arity_fits(call)) {
        call->resp->transaction.is_aborted |= call->resp->transaction.is_open;
    } else {
        began_us = metrics_begin(call->resp->session->front->metrics);
        call_answer(call);
    }
    const struct bytes all = buf_bytes(call->out);
    resp_count_printed(call->resp, call->command, began_us,
                       bytes_of(all.data + reply.start, all.size - reply.start));
    reply_queue_end(call->resp, reply, is_silent(call->resp) && !call->is_push);
}

/* Serves a command between MULTI and EXEC. */
Q_NOINLINE static void serve_queued(struct call *call)
{
    struct resp_session *resp = call->resp;
    buf_clear(&resp->scratch);
    call->out = &resp->scratch;
    bool is_queued = false;
    if (call->command == NULL) {
        call_print_unknown(call);
    } else if (call->command->id == CMD_Q_WITH) {
        answer_q_with(call);
    } else {
        is_queued = transaction_queue(&resp->transaction, call);
    }
    if (is_queued) {
        resp_print_status(call->out, bytes_of_text("QUEUED"));
    } else {
        Q_MARK(FRONT_NOT_QUEUED);
        resp->transaction.is_aborted = true;
    }
    dispatch_answer(resp, call->command, buf_bytes(&resp->scratch));
}

static enum run run_of(const struct command *command)
{
    if (op_writes(command->op)) {
        return RUN_WRITES;
    }
    return command->op == OP_VERSIONS ? RUN_WATCHES : RUN_READS;
}

/* Storing one element costs about as much as storing this many bytes of a value. */
#define WRITE_WORD_WEIGHT 256

/* Returns the command's weight in the fair share of writes. The node keeps a read's arguments too.
 * A blocking command counts as 0, or it would keep other writes waiting. */
static size_t write_size_of(const struct call *call, enum run run)
{
    const struct resp_session *resp = call->resp;
    size_t size = resp->command_size;
    if ((run != RUN_WRITES && size < WRITE_WORD_WEIGHT) ||
        (call->command->flags & COMMAND_BLOCKING) != 0) {
        return 0;
    }
    if (call->command->id == CMD_EXEC) {
        size = resp->transaction.bytes + resp->transaction.queued_count * WRITE_WORD_WEIGHT;
    } else if (size == 0) { /* Another protocol has parsed it, and its last word is the value. */
        size = call->args[call->arg_count - 1].size;
    }
    size += run == RUN_WRITES ? call->arg_count * WRITE_WORD_WEIGHT : 0;
    const struct front *front = resp->session->front;
    return fair_share_weigh(&front->share, size, resp->in_flight, front->session_count);
}

static bool has_its_turn(const struct call *call, enum run run)
{
    struct resp_session *resp = call->resp;
    struct fair_share *share = &resp->session->front->share;
    return fair_share_admits_write(share, &resp->place, write_size_of(call, run)) &&
           fair_share_admits(share, &resp->place, &resp->replies[run]);
}

/* Whether the router's lanes order the command: not a task, nor a read of all keys. */
static bool takes_lane(const struct command *command, bool by_task)
{
    return !by_task && (key_spec_has_keys(&op_infos[command->op].keys) ||
                        op_has(command->op, COMMAND_WRITE | COMMAND_MAY_HAVE_SCRIPT));
}

/* Returns whether the command must wait for those in flight, because the node would not keep their
 * order. A "run" is a sequence of commands of one kind, such as reads or writes (session.h). */
static bool is_of_other_run(const struct call *call, enum run run, bool by_task)
{
    const struct resp_session *resp = call->resp;
    if (takes_lane(call->command, by_task) != resp->is_in_lanes ||
        (!resp->is_in_lanes &&
         (call->command->id == CMD_KEYS || call->command->id == CMD_DBSIZE))) {
        return true;
    }
    if (run == resp->run && !resp->is_mixed) {
        return by_task && run == RUN_WRITES; /* A task's requests are outside the pipeline. */
    }
    const struct node_context *ctx = resp->session->front->node->ctx;
    return by_task || resp->lane_keyspace == KEYSPACE_NONE ||
           resp->lane_keyspace != pipeline_single_lane(&resp->session->pipeline, call->command->op,
                                                       node_keyspace(ctx, resp->keyspace));
}

static void note_in_flight(const struct call *call, enum run run)
{
    struct resp_session *resp = call->resp;
    const keyspace_id keyspace =
        pipeline_single_lane(&resp->session->pipeline, call->command->op, call->keyspace);
    const bool is_first = resp->in_flight == 0;
    resp->lane_keyspace = is_first || resp->lane_keyspace == keyspace ? keyspace : KEYSPACE_NONE;
    resp->is_mixed = !is_first && (resp->is_mixed || run != resp->run);
    resp->is_in_lanes = takes_lane(call->command, false);
    resp->run = run;
}

/* Lets the node retry a write with STAMP at weaker levels. Two attempts fit into the replica
 * manager's timeout, REPLICAS_ASK_MS. */
Q_NOINLINE static void add_retry(struct slot *slot, const struct write_copy *copy)
{
    static const struct retry_policy POLICY = {.weakest = LEVEL_ONE, .level_ms = 800};
    write_copy_encode(copy, &slot->node_request.request);
    slot->node_request.retry = &POLICY;
    slot->level = CLUSTER_LEVEL_ONE; /* WAIT must not assume a stronger level. */
}

static void take_transaction(struct slot *slot, struct transaction *transaction)
{
    slot->adapters = transaction_adapters(transaction);
    slot->adapter_count = transaction->queued_count;
    slot->has_write = slot->resp->has_queued_write;
    slot->node_request.flushes_all = transaction->flushes_all;
    slot_take_slow_notes(slot, &transaction->slow_notes);
    slot->resp->deferred =
        deferred_new(slot, buf_bytes(&transaction->deferred), slot->adapter_count);
}

static void take_parsed(struct slot *slot, const struct parsed_options *parsed)
{
    slot->is_silent = true;
    slot->asked = parsed->number;
    slot->node_request.done = parsed->done;
    slot->node_request.token = parsed->token;
    slot->node_request.timeout_ms = parsed->timeout_ms;
    slot->node_request.may_skip_log = slot->node_request.request.op == OP_EXEC;
}

/* `parsed` is NULL for a command from the connection's input. */
static void submit_call(struct call *call,
                        enum run run,
                        struct dispatch_batch *batch,
                        const struct parsed_options *parsed)
{
    struct resp_session *resp = call->resp;
    struct slot *slot = slot_open(resp);
    slot->command = call->command;
    slot->adapt = call->adapt;
    slot->asked = resp->transaction.last_asked;
    node_request_init(&slot->node_request, &call->request);
    if (call->request.op == OP_EXEC) {
        take_transaction(slot, &resp->transaction);
    }
    slot->is_silent = is_silent(resp);
    slot->wants_meta = call->wants_meta;
    slow_command_note(&slot->what, call);
    slot->node_request.done = on_reply;
    slot->node_request.owner = slot;
    slot->node_request.destination = call->destination;
    slot->node_request.pipeline = &resp->session->pipeline;
    if (resp->session->write_error != ERROR_NONE && op_writes(call->request.op)) {
        slot->node_request.earlier_error = resp->session->write_error;
    }
    slot->node_request.may_skip_log =
        buf_size(&resp->session->input) == resp->command_size && !call->wants_meta;
    slot->node_request.token = resp_causal_token(resp);
    slot->level = request_level_named(call->keyspace, call->request.level);
    slot->run = run;
    if (parsed != NULL) {
        take_parsed(slot, parsed);
    }
    if (resp->is_tool) {
        slot->node_request.is_of_restore = call_is_of_restore(call);
    }
    if (call->has_stamp) {
        add_retry(slot, &call->copy);
    }
    if (op_has(call->request.op, COMMAND_MAY_HAVE_SCRIPT)) {
        resp_publish_number(slot);
    }
    if (resp->session->listener->mode == LISTENER_REDIS_CLUSTER) {
        topology_limit_request(resp, &slot->node_request);
    }
    if (resp->tracker != NULL) {
        tracking_submit(slot, call);
    }
    uint8_t id[REQUEST_ID_OWNED_SIZE_MAX];
    if (call->request.request_id.size > 0) {
        session_own_request_id(resp->session, &slot->node_request.request, id);
    }
    Q_CHECK(call->command != NULL);
    if (call->command != batch->last || resp->in_flight == 0) {
        note_in_flight(call, run);
    }
    slot->write_size = write_size_of(call, run);
    resp->session->front->share.writes += slot->write_size;
    const size_t in_flight = ++resp->in_flight;
    resp->session->listener->requests++;
    begin_request(slot, call, batch);
    router_submit(resp->session->front->node->router, &slot->node_request);
    /* The next request shares this one's clock reading only if this one is still in flight. One
     * that was answered at once has taken time, or was refused before the node read its clock. */
    batch->last = resp->in_flight == in_flight ? call->command : NULL;
    if (call->request.op == OP_EXEC) {
        transaction_reset(&resp->transaction, resp->session->front);
    }
}

static void serve_by_node(struct call *call, enum run run, struct dispatch_batch *batch)
{
    struct resp_session *resp = call->resp;
    buf_clear(&resp->scratch);
    call->out = &resp->scratch;
    if (!resp_session_prepare_in(call, &batch->scope) ||
        (resp->script != NULL && !resp_scripts_prepare(call)) ||
        (failover_is_isolated(resp->session->front) && isolation_refuses(call))) {
        dispatch_answer(resp, call->command, buf_bytes(&resp->scratch));
        return;
    }
    submit_call(call, run, batch, NULL);
    batch->may_repeat = run == RUN_READS && batch->last != NULL && resp->tracker == NULL &&
                        call_fits_any_key(call, &batch->scope);
}

void resp_task_ended(struct resp_task *task, struct bytes printed)
{
    struct slot *slot = task->slot;
    struct resp_session *resp = slot->resp;
    if (task->writes_keys && resp->tracker != NULL) {
        tracking_note_task_write(slot, task->writes_leaderless);
    }
    if (deferred_task_ended(task, printed)) {
        return;
    }
    Q_CHECK(!slot->is_done && slot->task == task && resp->in_flight > 0);
    resp->in_flight--;
    slot->task = NULL;
    resp_count_printed(resp, slot->command, slot->began_us, printed);
    slow_task_answered(slot);
    isolation_note_reply(resp, printed);
    if ((slot->command->flags & COMMAND_WRITE) != 0) {
        halt_on_error(resp, slot->command, printed, 0);
    }
    if (!slot->is_silent) {
        buf_append(slot_reply(slot), printed);
    }
    if (slot->tracked != NULL) {
        tracking_answered(slot, bytes_has_prefix(printed, bytes_of_text("-")));
    }
    slot_finish(slot);
    session_wake(resp->session);
}

Q_NOINLINE static void serve_by_task(struct call *call)
{
    struct resp_session *resp = call->resp;
    buf_clear(&resp->scratch);
    call->out = &resp->scratch;
    struct resp_task *task = NULL;
    const bool is_keyless = call->command->id == CMD_INFO || call->command->id == CMD_CLIENT ||
                            call->command->id == CMD_CONFIG ||
                            strcmp(call->command->group, "pubsub") == 0;
    if (call_arity_fits(call) && halt_lets_pass(call) && (is_keyless || call_find_keyspace(call))) {
        task = call_start(call)(call);
    }
    if (task == NULL) {
        dispatch_answer(resp, call->command, buf_bytes(&resp->scratch));
        return;
    }
    struct slot *slot = slot_open(resp);
    slot->is_silent = is_silent(resp);
    slot->task = task;
    task->slot = slot;
    slot->command = call->command;
    slot->node_request.request.keyspace = call->request.keyspace; /* SWAPDB waits for it. */
    slot->began_us = metrics_begin(resp->session->front->metrics);
    slow_task_note(slot, call);
    resp->run = task->runs_alone ? RUN_ALONE : RUN_READS;
    resp->lane_keyspace = KEYSPACE_NONE;
    resp->is_mixed = false;
    resp->is_in_lanes = false;
    if (task->weight > 0) {
        expect_replies_like(resp, resp->run, task->weight);
    }
    resp->in_flight++;
    task->run(task);
}

static bool is_late(const struct call *call)
{
    if (call->command == NULL) {
        return false;
    }
    const struct resp_session *resp = call->resp;
    const struct command *row = call_row(call);
    /* A push in HELLO's new protocol must not arrive before the replies in the old one, whether
     * pushes are turned on before or after it. RESET must not lift STRICT for earlier commands. */
    return (row->flags & COMMAND_LATE) != 0 ||
           (row->id == CMD_HELLO && (subscriptions_are_there(resp) || resp->tracker != NULL)) ||
           (row->id == CMD_CLIENT_TRACKING && resp->tracker == NULL) ||
           (row->id == CMD_RESET && resp->session->pipeline.on_error != ON_ERROR_CONTINUE);
}

/* Call before access is checked, because an ACL LOG entry shows the client's last command. */
static void note_command(const struct call *call)
{
    if (call->command != NULL) {
        const struct command *sub = call_subcommand(call);
        call->resp->last_command = sub != NULL ? sub : call->command;
        call->resp->last_parent = sub != NULL ? call->command : call->parent;
    }
}

/* Decides whether the command may be served now. A refusal is printed to resp->scratch. */
static enum access_verdict admit(struct call *call)
{
    const struct session *session = call->resp->session;
    const enum access_verdict access = session->front->checks_access || session->meter.usage == NULL
                                           ? resp_access_check(call)
                                           : ACCESS_GRANTED;
    if (access != ACCESS_GRANTED || call->command == NULL) {
        return access;
    }
    if (session->listener->mode == LISTENER_STANDALONE &&
        strcmp(call->command->group, "cluster") == 0) {
        buf_clear(&call->resp->scratch);
        resp_print_error_format(&call->resp->scratch, "ERR",
                                "This instance has cluster support disabled");
        return ACCESS_REFUSED;
    }
    return resp_select_prepare(call);
}

/* How a command is served. */
enum way {
    WAY_NODE,
    WAY_TASK,
    WAY_QUEUE, /* The command joins the open transaction. */
    WAY_HERE,
    WAY_ERROR /* The command is unknown, or not allowed for a subscriber. */
};

static enum way way_of(const struct call *call)
{
    const bool is_in_multi = call->resp->transaction.is_open;
    if (call->command == NULL) {
        return is_in_multi ? WAY_QUEUE : WAY_ERROR;
    }
    if (is_only_listening(call)) {
        return WAY_ERROR;
    }
    if (is_in_multi && (call->command->flags & COMMAND_NOT_QUEUED) == 0) {
        return WAY_QUEUE;
    }
    if (call_start(call) != NULL) {
        return WAY_TASK;
    }
    return command_takes_options(call->command) ? WAY_NODE : WAY_HERE;
}

/* Returns whether the command must wait: for CLIENT PAUSE, for the feed that tracks its keys, for
 * earlier pub/sub messages, or for its script. */
static bool has_to_wait(struct call *call, enum way way)
{
    return call->command != NULL &&
           ((call->resp->session->front->pause.until_ms != 0 && pause_holds(call)) ||
            ((call->resp->tracker != NULL || call->command->id == CMD_CLIENT) &&
             tracking_holds_command(call)) ||
            ((call->command->flags & COMMAND_SUBSCRIBED) != 0 &&
             subscriptions_hold_command(call)) ||
            (way != WAY_ERROR && resp_scripts_hold(call)));
}

/* Does the bookkeeping for a command that is now served, whatever its reply will be. */
static void begin_command(const struct call *call)
{
    struct resp_session *resp = call->resp;
    resp->skip_this = resp->skip_next;
    resp->skip_next = false;
    resp->served++;
    resp->session->front->commands_processed +=
        !resp->session->listener->observes || !resp_is_uncounted(resp, call->command);
    if (call->command == NULL) {
        return;
    }
    if (resp->tracker != NULL) {
        tracking_begin_command(call);
    }
    resp->has_queued_write = resp->transaction.is_open &&
                             (resp->has_queued_write || pause_takes_for_write(call->command));
}

void dispatch_begin_batch(const struct resp_session *resp, struct dispatch_batch *out_batch)
{
    out_batch->scope = (struct call_scope){0};
    out_batch->output_limit = session_output_limit(resp->session);
    out_batch->last = NULL;
    out_batch->began_us = 0;
    out_batch->may_repeat = false;
}

/* Whether the command differs from the last one only in its key. The prepared call points into
 * resp->args, so it has the new key already. */
static bool repeats_read(const struct resp_session *resp, const struct dispatch_batch *batch)
{
    return batch->may_repeat && resp->arg_count == 2 && resp->args == batch->call.args &&
           resp->args[1].size <= KEY_SIZE_MAX &&
           command_has_name(batch->call.command, resp->args[0]);
}

static bool dispatch_repeated(struct dispatch_batch *batch)
{
    struct call *call = &batch->call;
    if (!has_its_turn(call, RUN_READS)) {
        return false;
    }
    call->resp->session->meter.counts[USAGE_REQUESTS]++;
    begin_command(call);
    monitors_show(call);
    submit_call(call, RUN_READS, batch, NULL);
    batch->may_repeat = batch->last != NULL;
    return true;
}

/* Whether the reply is the command's only effect. A read-only script may publish, and a blocking
 * read may cancel the commands behind it. */
static bool only_replies(const struct command *command)
{
    return (command->flags & (COMMAND_READONLY | COMMAND_BLOCKING | COMMAND_SESSION)) ==
               COMMAND_READONLY &&
           run_of(command) == RUN_READS && !op_has(command->op, COMMAND_MAY_HAVE_SCRIPT);
}

static bool dispatch_new(struct resp_session *resp, struct dispatch_batch *batch)
{
    struct call *call = &batch->call;
    *call = (struct call){
        .resp = resp, .args = resp->args, .arg_count = resp->arg_count, .protocol = resp->protocol};
    batch->may_repeat = false;
    resp_options_resolve(call);
    if (resp->session->listener->mode == LISTENER_SENTINEL && call->command != NULL &&
        !sentinel_has_command(call->command)) {
        call->command = NULL;
    }
    const enum way way = way_of(call);
    const bool by_node = way == WAY_NODE || way == WAY_TASK;
    const enum run run = by_node ? run_of(call->command) : RUN_ALONE;
    if (resp->in_flight > 0 &&
        (is_late(call) ||
         (by_node && (is_of_other_run(call, run, way == WAY_TASK) || call_may_wait(call))))) {
        Q_MARK(FRONT_HELD);
        return false;
    }
    note_command(call);
    const enum access_verdict access = admit(call);
    if (access == ACCESS_HELD || (access == ACCESS_GRANTED && has_to_wait(call, way))) {
        return false;
    }
    resp->place.is_reader |=
        resp->place.has_large && resp->in_flight == 0 && buf_size(resp->session->output) == 0;
    if (by_node && access == ACCESS_GRANTED && !has_its_turn(call, run)) {
        return false;
    }
    resp->session->meter.counts[USAGE_REQUESTS]++;
    begin_command(call);
    if (access == ACCESS_GRANTED && way != WAY_ERROR) {
        monitors_show(call);
        audit_command(call);
    }
    if (access == ACCESS_REFUSED) {
        dispatch_answer(resp, call->command, buf_bytes(&resp->scratch));
    } else if (resp->session->is_gone && by_node && only_replies(call->command)) {
        dispatch_answer(resp, call->command, bytes_of("$-1\r\n", 5));
    } else if (way == WAY_NODE) {
        serve_by_node(call, run, batch);
    } else if (way == WAY_QUEUE) {
        serve_queued(call);
    } else if (way == WAY_TASK) {
        serve_by_task(call);
    } else {
        serve_here(call);
    }
    if (resp->session->login.attempt != NULL) {
        login_cancel(resp->session); /* The login command was refused for another reason. */
    }
    /* Other commands may change the connection's settings, and a script may have run long. */
    if (way != WAY_NODE || op_has(call->command->op, COMMAND_MAY_HAVE_SCRIPT)) {
        dispatch_begin_batch(resp, batch);
    }
    return true;
}

bool dispatch_command(struct resp_session *resp, struct dispatch_batch *batch)
{
    return usage_admits(&resp->session->meter) &&
           (repeats_read(resp, batch) ? dispatch_repeated(batch) : dispatch_new(resp, batch));
}

void dispatch_end_input(struct resp_session *resp)
{
    fair_share_served(&resp->session->front->share, &resp->place, session_wake_waiter);
}

/* --- Commands that another protocol has parsed --- */

bool dispatch_parsed(struct call *call, const struct parsed_options *options)
{
    const struct resp_session *resp = call->resp;
    const enum run run = run_of(call->command);
    const struct fair_share *share = &resp->session->front->share;
    /* The HTTP request has waited for its turn, and each of its replies makes it try again. */
    if (resp->in_flight > 0 &&
        (is_of_other_run(call, run, false) ||
         (share->writes >= share->writes_max && write_size_of(call, run) > 0) ||
         resp_session_is_full(resp, session_output_limit(resp->session)))) {
        return false;
    }
    struct dispatch_batch batch;
    dispatch_begin_batch(resp, &batch);
    begin_command(call);
    submit_call(call, run, &batch, options);
    return true;
}

void dispatch_parsed_ended(struct node_request *request, struct bytes reply)
{
    on_reply(request, reply);
}
