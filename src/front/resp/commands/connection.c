/* Commands about the connection itself. */
#include "db/redis_version.h"
#include "front/acl/resp_access.h"
#include "front/resp/cluster/isolation.h"
#include "front/resp/cluster/topology.h"
#include "front/resp/commands/client.h"
#include "front/resp/handlers.h"
#include "front/resp/reply_queue.h"
#include "front/resp/session.h"

void answer_ping(struct call *call)
{
    if (call->arg_count > 2) {
        resp_print_error_format(call->out, "ERR", "wrong number of arguments for 'ping' command");
    } else if (call->protocol == RESP2 && subscriptions_are_there(call->resp)) {
        resp_print_array(call->out, 2);
        resp_print_text(call->out, "pong");
        resp_print_bulk(call->out, call->arg_count == 2 ? call->args[1] : bytes_of_text(""));
    } else if (call->arg_count == 2) {
        resp_print_bulk(call->out, call->args[1]);
    } else {
        resp_print_status(call->out, bytes_of_text("PONG"));
    }
}

void answer_echo(struct call *call)
{
    resp_print_bulk(call->out, call->args[1]);
}

void answer_quit(struct call *call)
{
    reply_queue_close(call->resp);
    resp_print_ok(call->out);
}

void answer_reset(struct call *call)
{
    resp_session_reset(call->resp);
    resp_print_status(call->out, bytes_of_text("RESET"));
}

void answer_auth(struct call *call)
{
    if (call->arg_count > 3) {
        (void)call_syntax_error(call);
    } else if (resp_access_log_in(call)) {
        resp_print_ok(call->out);
    }
}

static void print_greeting(struct call *call)
{
    const struct session *session = call->resp->session;
    struct buf *out = call->out;
    resp_print_map(out, call->protocol, 7);
    resp_print_text_field(out, "server",
                          call->resp->session->listener->names_redis ? "redis" : "quorate");
    resp_print_text_field(out, "version", REDIS_VERSION_TEXT);
    resp_print_integer_field(out, "proto", call->protocol);
    resp_print_integer_field(out, "id", (int64_t)client_id(call->resp));
    resp_print_text_field(out, "mode",
                          listener_mode_text(listener_mode_reported(session->listener->mode)));
    resp_print_text(out, "role");
    struct client_address master;
    const bool is_replica =
        isolation_affects(call->resp) || topology_is_replica(call->resp, &master);
    resp_print_text(out, is_replica ? "replica" : "master");
    resp_print_text(out, "modules");
    resp_print_array(out, 0);
}

/* Reads the options behind the version. False after printing an error. */
static bool take_hello_options(struct call *call, struct bytes *out_name, bool *out_has_name)
{
    for (size_t i = 2; i < call->arg_count;) {
        if (bytes_equal_word(call->args[i], "AUTH") && i + 2 < call->arg_count) {
            i += 3;
            continue;
        }
        if (!bytes_equal_word(call->args[i], "SETNAME") || i + 1 >= call->arg_count) {
            const struct bytes option = call->args[i];
            resp_print_error_format(call->out, "ERR", "syntax error in HELLO option '%.*s'",
                                    (int)(option.size < 32 ? option.size : 32),
                                    (const char *)option.data);
            return false;
        }
        *out_name = call->args[i + 1];
        *out_has_name = true;
        i += 2;
    }
    return true;
}

void answer_hello(struct call *call)
{
    int64_t version = call->resp->protocol;
    if (call->arg_count > 1) {
        if (!bytes_to_int64(call->args[1], &version)) {
            resp_print_error_format(call->out, "ERR",
                                    "Protocol version is not an integer or out of range");
            return;
        }
        if (version != RESP2 && version != RESP3) {
            resp_print_error_format(call->out, "NOPROTO", "unsupported protocol version");
            return;
        }
    }
    struct bytes name = {0};
    bool has_name = false;
    if (!take_hello_options(call, &name, &has_name) || !resp_access_log_in(call)) {
        return;
    }
    if (has_name && !client_name_set(call, &call->resp->name, name)) {
        return;
    }
    call->resp->protocol = (int)version;
    call->protocol = (int)version;
    print_greeting(call);
}
