#include "front/resp/resp_blocking.h"

#include "db/blocking.h"
#include "front/resp/resp_handlers.h"
#include "front/resp/resp_session.h"
#include "node/request/blocking/unblock.h"

bool call_may_wait(const struct call *call)
{
    if (call->command == NULL || (call->command->flags & COMMAND_BLOCKING) == 0) {
        return false;
    }
    const struct request request = {
        .op = call->command->op, .args = call->args + 1, .arg_count = call->arg_count - 1};
    return request_may_wait(&request);
}

static void on_blocked(struct node_request *request)
{
    struct resp_session *resp = ((struct slot *)request->owner)->resp;
    resp->blocking.is_blocked = true;
    resp->session->front->blocked_clients++;
    if (resp->session->is_finishing) {
        resp_blocking_stop_waiting(resp);
    }
}

void resp_blocking_begin(struct slot *slot)
{
    slot->resp->blocking.slot = slot;
    slot->node_request.blocked = on_blocked;
}

void resp_blocking_end(struct resp_session *resp)
{
    resp->session->front->blocked_clients -= resp->blocking.is_blocked ? 1 : 0;
    resp->blocking.is_blocked = false;
    resp->blocking.slot = NULL;
}

static bool unblock_with(struct resp_session *resp, struct bytes reply)
{
    struct slot *slot = resp->blocking.slot;
    return slot != NULL && node_unblock(resp->session->front->node, &slot->node_request, reply);
}

bool resp_blocking_refuse(struct resp_session *resp, const char *prefix, const char *text)
{
    struct buf reply = {0};
    reply_error(&reply, prefix, "%s", text);
    const bool was_waiting = unblock_with(resp, buf_bytes(&reply));
    buf_deinit(&reply);
    return was_waiting;
}

void resp_blocking_stop_waiting(struct resp_session *resp)
{
    if (resp->blocking.is_blocked) {
        resp->is_closing = true;
        (void)resp_blocking_refuse(
            resp, "UNBLOCKED",
            "this node is stopping, or the client has closed its side of the "
            "connection; nothing was done");
    }
}

static struct resp_session *find_session(struct front *front, int64_t id)
{
    for (struct list *link = front->sessions.next; link != &front->sessions; link = link->next) {
        struct session *session = LIST_ITEM(link, struct session, link);
        if (session->kind == SESSION_RESP && session->id == (uint64_t)id) {
            return session->resp;
        }
    }
    return NULL;
}

void answer_client_unblock(struct call *call)
{
    const bool is_error = call->arg_count == 4 && bytes_equal_word(call->args[3], "ERROR");
    int64_t id = 0;
    if (call->arg_count > 4) {
        (void)call_syntax_error(call);
        return;
    }
    if (call->arg_count == 4 && !is_error && !bytes_equal_word(call->args[3], "TIMEOUT")) {
        resp_print_error_format(call->out, "ERR",
                                "CLIENT UNBLOCK reason should be TIMEOUT or ERROR");
        return;
    }
    if (!call_integer(call, call->args[2], &id)) {
        return;
    }
    struct resp_session *target = find_session(call->resp->session->front, id);
    const uint8_t nil = REPLY_NIL_ARRAY;
    const bool is_unblocked =
        target != NULL &&
        (is_error ? resp_blocking_refuse(target, "UNBLOCKED", "client unblocked via CLIENT UNBLOCK")
                  : unblock_with(target, bytes_of(&nil, 1)));
    resp_print_integer(call->out, is_unblocked ? 1 : 0);
}
