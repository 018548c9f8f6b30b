#include "front/resp/session.h"

#include "base/err.h"
#include "base/hash.h"
#include "base/inline.h"
#include "base/mark.h"
#include "base/os/heap.h"
#include "front/acl/certificate_login.h"
#include "front/broadcast_receiver.h"
#include "front/pubsub/inbox.h"
#include "front/resp/commands/pause.h"
#include "front/resp/commands/select.h"
#include "front/resp/commands/swap_gate.h"
#include "front/resp/deferred.h"
#include "front/resp/dispatch.h"
#include "front/resp/observe.h"
#include "front/resp/reply_queue.h"
#include "front/resp/scripts/scripts.h"
#include "front/tracking/tracking.h"

/* How many reads and writes may be in flight before the first reply shows their size. Reads are
 * limited more, since they may be large. Replies to writes are small, except for commands such as
 * LPOP, SET with GET, and transactions. */
#define FIRST_READS  4
#define FIRST_WRITES 64
#define ARGS_FIRST   16
/* An argument array larger than this is freed after its command. */
#define ARGS_KEEP 1024

struct resp_session *resp_session_new(struct session *session)
{
    struct resp_session *resp = heap_alloc(sizeof *resp);
    resp->session = session;
    resp->place.session = session;
    resp->protocol = RESP2;
    resp->replies[RUN_READS].size = SESSION_OUTPUT_MAX / FIRST_READS;
    resp->replies[RUN_WRITES].size = SESSION_OUTPUT_MAX / FIRST_WRITES;
    resp->replies[RUN_WATCHES].size = SESSION_OUTPUT_MAX / FIRST_WRITES;
    reply_queue_init(resp);
    if (session->kind == SESSION_RESP) {
        client_register(resp);
        front_receive_broadcasts(session->front);
    }
    return resp;
}

void resp_session_reset(struct resp_session *resp)
{
    resp->protocol = RESP2;
    resp->replies_off = false;
    resp->skip_next = false;
    resp->skip_this = false;
    resp->knows_cluster = false;
    resp->is_tool = false;
    resp->is_restore = false;
    resp->reads_here = false;
    resp->keyspace = KEYSPACE_NONE;
    resp->keyspace_number = 0;
    resp->is_provisional = false;
    client_name_clear(&resp->name);
    resp->level = 0;
    resp->max_idle_ms = 0;
    resp->trailing = TRAILING_AS_LISTENER;
    certificate_login_resume(resp->session);
    if (!resp->session->meter.is_inner) {
        usage_unbind(resp->session);
    }
    pipeline_resume(&resp->session->pipeline, ON_ERROR_CONTINUE);
    resp->session->pipeline.orders_by_shard =
        resp->session->listener->mode == LISTENER_REDIS_CLUSTER;
    if (resp->token != NULL) {
        *resp->token = (struct token){0};
    }
    transaction_reset(&resp->transaction, resp->session->front);
    subscriptions_end(resp);
    monitor_end(resp);
    tracking_end(resp);
    resp->written = (struct written){0};
}

Q_NOINLINE uint64_t resp_session_random(const struct resp_session *resp)
{
    const struct env *env = resp->session->front->env;
    const uint64_t parts[] = {env->monotonic_ms(env->context), resp->session->id, resp->served,
                              hash_bytes(bytes_of_text(resp->session->front->run_id))};
    return hash_bytes(bytes_of(parts, sizeof parts));
}

size_t resp_session_memory(const struct resp_session *resp)
{
    return reply_queue_slot_memory(resp) + resp->transaction.slow_notes.capacity +
           subscriptions_memory(resp) + resp->name.size + resp->library_name.size +
           resp->library_version.size;
}

void resp_session_free(struct resp_session *resp)
{
    if (resp == NULL) {
        return;
    }
    tracking_end(resp);
    dispatch_cancel_all(resp);
    resp_scripts_release(resp);
    deferred_free(resp->deferred);
    heap_free(resp->args);
    buf_deinit(&resp->scratch);
    heap_free(resp->token);
    resp_select_free(resp);
    transaction_reset(&resp->transaction, resp->session->front);
    subscriptions_end(resp);
    monitor_end(resp);
    pause_release(resp);
    inbox_release(resp);
    if (resp->session->kind == SESSION_RESP) {
        client_unregister(resp);
    }
    resp_drop_release(resp);
    reply_queue_deinit(resp);
    heap_free(resp);
}

/* --- Input --- */

Q_NOINLINE static void make_args_room(struct resp_session *resp, size_t count)
{
    size_t capacity = resp->args_capacity == 0 ? ARGS_FIRST : resp->args_capacity;
    while (capacity < count) {
        capacity *= 2;
    }
    heap_free(resp->args);
    resp->args = heap_alloc_raw(capacity * sizeof(struct bytes));
    resp->args_capacity = capacity;
}

Q_NOINLINE static void refuse_input(struct resp_session *resp)
{
    Q_MARK(FRONT_PROTOCOL_ERROR);
    buf_clear(&resp->scratch);
    resp_print_error(&resp->scratch, bytes_of_text(resp->parser.error));
    dispatch_refuse_input(resp, buf_bytes(&resp->scratch));
}

/* Parses the next command of the input into resp->args. Returns false if there is no complete
 * one. */
static bool next_command(struct resp_session *resp)
{
    struct buf *input = &resp->session->input;
    if (buf_size(input) == 0) {
        return false;
    }
    if (resp->args == NULL) {
        make_args_room(resp, ARGS_FIRST);
    }
    uint8_t *data = input->data + input->start;
    int result =
        resp_parse_command(&resp->parser, data, buf_size(input), resp->args, resp->args_capacity);
    if (result == Q_ENOMEM) {
        Q_MARK(FRONT_ARGS_GROW);
        make_args_room(resp, resp->parser.arg_count);
        result = resp_parse_command(&resp->parser, data, buf_size(input), resp->args,
                                    resp->args_capacity);
    }
    if (result == Q_EAGAIN) {
        Q_MARK(FRONT_PART_OF_COMMAND);
        return false;
    }
    if (result != Q_OK) {
        refuse_input(resp);
        return false;
    }
    resp->arg_count = resp->parser.arg_count;
    resp->command_size = resp->parser.consumed;
    return true;
}

static void drop_command(struct resp_session *resp)
{
    resp_scripts_release(resp);
    buf_trim(&resp->session->input, resp->command_size);
    resp->arg_count = 0;
    if (resp->args_capacity > ARGS_KEEP) {
        heap_free(resp->args);
        resp->args = NULL;
        resp->args_capacity = 0;
    }
}

/* Returns whether there is room for another command, held or new. */
static bool has_room(const struct resp_session *resp, size_t output_limit)
{
    const size_t each = resp->is_mixed
                            ? resp->replies[RUN_READS].size + resp->replies[RUN_WRITES].size
                            : resp->replies[resp->run].size;
    const size_t expected = resp->in_flight * each;
    const bool fits =
        buf_size(resp->session->output) + resp->waiting_bytes + expected < output_limit;
    Q_MARK_IF(FRONT_OUTPUT_FULL, !fits && buf_size(&resp->session->input) > 0);
    return !resp->is_closing && resp->deferred == NULL && resp->slot_count < SESSION_PIPELINE_MAX &&
           resp->in_flight < fair_share_commands(&resp->session->front->share) && fits;
}

Q_FLATTEN Q_NOINLINE static void serve_input(struct resp_session *resp)
{
    struct dispatch_batch batch;
    dispatch_begin_batch(resp, &batch);
    while (resp->blocking.slot == NULL && has_room(resp, batch.output_limit)) {
        if (!resp->is_held && !next_command(resp)) {
            return;
        }
        resp->is_held = resp->arg_count > 0 && !dispatch_command(resp, &batch);
        if (resp->is_held) {
            return;
        }
        drop_command(resp);
    }
}

void resp_session_process(struct resp_session *resp)
{
    if (resp->max_idle_ms != 0) {
        const struct env *env = resp->session->front->env;
        const uint64_t now_ms = env->monotonic_ms(env->context);
        if (now_ms - resp->processed_at_ms > resp->max_idle_ms) {
            reply_queue_close(resp);
        }
        resp->processed_at_ms = now_ms;
    }
    swap_gate_follow_map(resp->session->front);
    subscriptions_resume(resp);
    resp_tasks_resume(resp);
    serve_input(resp);
    if (resp->is_closing) {
        buf_clear(&resp->session->input);
    }
    dispatch_end_input(resp);
}

void resp_session_input_moved(struct resp_session *resp, const uint8_t *from, const uint8_t *to)
{
    if (!resp->is_held || from == to) {
        return;
    }
    Q_MARK(FRONT_HELD_MOVED);
    for (size_t i = 0; i < resp->arg_count; i++) {
        const uintptr_t offset = (uintptr_t)resp->args[i].data - (uintptr_t)from;
        resp->args[i].data = to + offset;
    }
}

bool resp_session_is_full(const struct resp_session *resp, size_t output_limit)
{
    if (resp->blocking.slot != NULL) {
        return buf_size(&resp->session->input) >= BLOCKED_INPUT_MAX;
    }
    return resp->is_held || !has_room(resp, output_limit) || subscriptions_are_paused(resp) ||
           resp->yielded_count > 0;
}

bool resp_session_wants_close(const struct resp_session *resp)
{
    return resp->is_closing && resp->slot_count == 0;
}
