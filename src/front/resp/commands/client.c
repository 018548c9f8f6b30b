/* The subcommands of CLIENT that are about the connection itself. */
#include "front/resp/commands/client.h"

#include "base/os/heap.h"
#include "front/acl/directory.h"
#include "front/pubsub/channels.h"
#include "front/resp/handlers.h"
#include "front/resp/observe.h"
#include "front/resp/session.h"
#include "front/tracking/tracking.h"

#include <inttypes.h>

/* ---- names and ids ---- */

bool client_name_set(struct call *call, struct client_name *name, struct bytes value)
{
    if (value.size > CLIENT_NAME_SIZE_MAX) {
        resp_print_error_format(call->out, "ERR", "a client name may have at most %zu bytes",
                                CLIENT_NAME_SIZE_MAX);
        return false;
    }
    for (size_t i = 0; i < value.size; i++) {
        if (value.data[i] < '!' || value.data[i] > '~') {
            return call_refuse(
                call, "Client names cannot contain spaces, newlines or special characters.");
        }
    }
    client_name_clear(name);
    if (value.size > 0) {
        *name = (struct client_name){heap_alloc(value.size + 1), value.size};
        memcpy(name->text, value.data, value.size);
    }
    return true;
}

void client_name_clear(struct client_name *name)
{
    heap_free(name->text);
    *name = (struct client_name){0};
}

const char *client_name_text(const struct client_name *name)
{
    return name->text != NULL ? name->text : "";
}

void client_register(struct resp_session *resp)
{
    hash_table_add(&resp->session->front->clients, &resp->by_id, resp->session->id);
}

void client_unregister(struct resp_session *resp)
{
    hash_table_remove(&resp->session->front->clients, &resp->by_id);
    client_name_clear(&resp->name);
    client_name_clear(&resp->library_name);
    client_name_clear(&resp->library_version);
}

uint64_t client_id(const struct resp_session *resp)
{
    return node_self(resp->session->front->node->ctx) * CLIENT_IDS_PER_NODE + resp->session->id;
}

bool client_id_is_local(const struct front *front, uint64_t id)
{
    return id / CLIENT_IDS_PER_NODE == node_self(front->node->ctx);
}

struct resp_session *client_find(const struct front *front, uint64_t id)
{
    const uint64_t number = id % CLIENT_IDS_PER_NODE;
    struct hash_entry *at =
        client_id_is_local(front, id) ? hash_table_chain(&front->clients, number) : NULL;
    while (at != NULL && at->hash != number) {
        at = at->next;
    }
    return at != NULL ? LIST_ITEM(at, struct resp_session, by_id) : NULL;
}

const char *client_user_name(const struct resp_session *resp)
{
    const struct user *user = resp->session->login.user;
    return user != NULL ? user->record.name : USER_DEFAULT;
}

/* ---- commands ---- */

void answer_client_id(struct call *call)
{
    resp_print_integer(call->out, (int64_t)client_id(call->resp));
}

void answer_client_getname(struct call *call)
{
    if (call->resp->name.size == 0) {
        resp_print_nil(call->out, call->protocol);
        return;
    }
    resp_print_text(call->out, call->resp->name.text);
}

void answer_client_setname(struct call *call)
{
    if (client_name_set(call, &call->resp->name, call->args[2])) {
        resp_print_ok(call->out);
    }
}

void answer_client_setinfo(struct call *call)
{
    struct client_name *field = NULL;
    if (bytes_equal_word(call->args[2], "LIB-NAME")) {
        field = &call->resp->library_name;
    } else if (bytes_equal_word(call->args[2], "LIB-VER")) {
        field = &call->resp->library_version;
    } else {
        const struct bytes option = call->args[2];
        resp_print_error_format(call->out, "ERR", "Unrecognized option '%.*s'",
                                (int)(option.size < 32 ? option.size : 32),
                                (const char *)option.data);
        return;
    }
    if (client_name_set(call, field, call->args[3])) {
        resp_print_ok(call->out);
    }
}

static bool is_on_or_off(struct bytes word)
{
    return bytes_equal_word(word, "ON") || bytes_equal_word(word, "OFF");
}

void answer_client_no_effect(struct call *call)
{
    if (!is_on_or_off(call->args[2])) {
        (void)call_syntax_error(call);
        return;
    }
    resp_print_ok(call->out);
}

void answer_client_on_error(struct call *call)
{
    const enum on_error on_error = bytes_equal_word(call->args[2], "HALT")     ? ON_ERROR_HALT
                                   : bytes_equal_word(call->args[2], "STRICT") ? ON_ERROR_STRICT
                                                                               : ON_ERROR_CONTINUE;
    if (on_error == ON_ERROR_CONTINUE && !bytes_equal_word(call->args[2], "CONTINUE")) {
        (void)call_syntax_error(call);
        return;
    }
    pipeline_resume(&call->resp->session->pipeline, on_error);
    call->resp->session->write_error = ERROR_NONE;
    resp_print_ok(call->out);
}

void answer_client_order(struct call *call)
{
    const bool by_shard = bytes_equal_word(call->args[2], "SHARD");
    if (!by_shard && !bytes_equal_word(call->args[2], "FULL")) {
        (void)call_syntax_error(call);
        return;
    }
    call->resp->session->pipeline.orders_by_shard = by_shard;
    resp_print_ok(call->out);
}

/* OFF and SKIP have no reply themselves. */
void answer_client_reply(struct call *call)
{
    struct resp_session *resp = call->resp;
    if (bytes_equal_word(call->args[2], "ON")) {
        resp->replies_off = false;
        resp_print_ok(call->out);
    } else if (bytes_equal_word(call->args[2], "OFF")) {
        resp->replies_off = true;
    } else if (bytes_equal_word(call->args[2], "SKIP")) {
        resp->skip_next = !resp->replies_off;
    } else {
        (void)call_syntax_error(call);
    }
}

/* ---- CLIENT INFO ---- */

static void print_modes(struct buf *out, const struct resp_session *resp, bool has_database)
{
    static const size_t NONE[TOPIC_KIND_COUNT] = {0};
    const struct transaction *transaction = &resp->transaction;
    buf_append_text(out, "flags=");
    const size_t before = buf_size(out);
    buf_append_text(out, monitor_is_on(resp) ? "O" : "");
    buf_append_text(out, subscriptions_are_there(resp) ? "P" : "");
    buf_append_text(out, transaction->is_open ? "x" : "");
    buf_append_text(out, resp->blocking.is_blocked || resp->is_paused ? "b" : "");
    buf_append_text(out, resp->session->peer[0] == '/' ? "U" : "");
    buf_append_text(out, tracking_flags(resp));
    buf_append_text(out, buf_size(out) == before ? "N" : "");
    if (has_database) {
        buf_append_format(out, " db=%u", (unsigned)resp->keyspace_number);
    }
    const size_t *counts = resp->subscriber != NULL ? resp->subscriber->counts : NONE;
    buf_append_format(out, " sub=%zu psub=%zu ssub=%zu multi=%lld", counts[TOPIC_CHANNEL],
                      counts[TOPIC_PATTERN], counts[TOPIC_SHARD_CHANNEL],
                      transaction->is_open ? (long long)transaction->queued_count : -1);
}

static void print_library(struct buf *out, const struct resp_session *resp)
{
    buf_append_format(out, "lib-name=%s lib-ver=%s", client_name_text(&resp->library_name),
                      client_name_text(&resp->library_version));
}

static void print_redis_line(struct buf *out, const struct resp_session *resp, uint64_t now_ms)
{
    const struct session *session = resp->session;
    const size_t input = buf_size(&session->input);
    const size_t output = buf_size(session->output);
    buf_append_format(out, "laddr=%s fd=%d name=%s age=%" PRIu64 " idle=%" PRIu64 " ",
                      session->local, session->fd, client_name_text(&resp->name),
                      (now_ms - session->started_at_ms) / 1000,
                      (now_ms - session->heard_at_ms) / 1000);
    print_modes(out, resp, true);
    buf_append_format(out, " watch=%zu", resp->transaction.watch_count);
    buf_append_format(out, " qbuf=%zu qbuf-free=%zu argv-mem=%zu multi-mem=%zu", input,
                      session->input.capacity - input, resp->args_capacity * sizeof *resp->args,
                      resp->transaction.bytes);
    buf_append_format(out, " rbs=%zu rbp=%zu obl=%zu oll=%zu omem=%zu tot-mem=%zu events=%s",
                      session->output->capacity, session->output->capacity, output,
                      resp->slot_count, resp->waiting_bytes,
                      sizeof *session + sizeof *resp + session_memory(session),
                      output > 0 ? "rw" : "r");
    const struct command *parent = resp->last_parent;
    buf_append_format(out, " cmd=%s%s%s user=%s redir=%" PRId64 " resp=%d ",
                      parent != NULL ? parent->name : "", parent != NULL ? "|" : "",
                      resp->last_command != NULL ? resp->last_command->name : "NULL",
                      client_user_name(resp), tracking_redirect_id(resp), resp->protocol);
    print_library(out, resp);
}

static void print_cluster_mode_line(struct buf *out,
                                    const struct resp_session *resp,
                                    uint64_t now_ms)
{
    const struct session *session = resp->session;
    const struct command *last = resp->last_parent != NULL ? resp->last_parent : resp->last_command;
    buf_append_format(out, "name=%s age=%" PRIu64 " ", client_name_text(&resp->name),
                      (now_ms - session->started_at_ms) / 1000);
    buf_append_format(out, "db=%u qbuf=%zu obl=%zu in-flight=%zu resp=%d ",
                      (unsigned)resp->keyspace_number, buf_size(&session->input),
                      buf_size(session->output), resp->in_flight, resp->protocol);
    buf_append_format(out, "user=%s cmd=%s ", client_user_name(resp),
                      last == NULL ? "NULL" : last->name);
    print_library(out, resp);
    buf_append_text(out, " ");
    print_modes(out, resp, false);
}

void client_print_line(struct buf *out, const struct resp_session *resp, bool is_redis_format)
{
    const uint64_t now_ms = front_now_ms(resp->session->front);
    buf_append_format(out, "id=%" PRIu64 " addr=%s ", client_id(resp), resp->session->peer);
    if (is_redis_format) {
        print_redis_line(out, resp, now_ms);
    } else {
        print_cluster_mode_line(out, resp, now_ms);
    }
    buf_append_text(out, "\n");
}

void client_print_listed(struct buf *out, const struct resp_session *resp, bool is_redis_format)
{
    const uint64_t *counts = resp->session->meter.counts;
    client_print_line(out, resp, is_redis_format);
    buf_chop_to(out, buf_size(out) - strlen("\n"));
    buf_append_format(out, " tot-net-in=%" PRIu64 " tot-net-out=%" PRIu64 " tot-cmds=%" PRIu64,
                      counts[USAGE_INPUT_BYTES], counts[USAGE_OUTPUT_BYTES],
                      counts[USAGE_REQUESTS]);
    buf_append_format(out, " tot-usec=%" PRIu64 "\n", counts[USAGE_TIME_US]);
}

void client_print_page(const struct resp_session *resp,
                       int protocol,
                       struct buf *out,
                       struct bytes text)
{
    if (protocol == RESP2 || resp->session->listener->mode == LISTENER_CLUSTER) {
        resp_print_bulk(out, text);
        return;
    }
    buf_append_format(out, "=%zu\r\ntxt:", text.size + 4);
    buf_append(out, text);
    buf_append_text(out, "\r\n");
}

void answer_client_info(struct call *call)
{
    struct buf text = {0};
    client_print_line(&text, call->resp, call->resp->session->listener->mode != LISTENER_CLUSTER);
    client_print_page(call->resp, call->protocol, call->out, buf_bytes(&text));
    buf_deinit(&text);
}

void answer_client_max_idle(struct call *call)
{
    int64_t ms = 0;
    if (!bytes_to_int64(call->args[2], &ms) || ms < 0 || ms > UINT32_MAX) {
        resp_print_error_format(call->out, "ERR", "timeout is not an integer or out of range");
        return;
    }
    call->resp->max_idle_ms = (uint32_t)ms;
    call->resp->processed_at_ms = front_now_ms(call->resp->session->front);
    resp_print_ok(call->out);
}
