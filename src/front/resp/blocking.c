#include "front/resp/blocking.h"

#include "db/blocking.h"
#include "front/resp/reply_queue.h"
#include "front/resp/session.h"
#include "node/router/blocking/unblock.h"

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
    if (resp->session->is_finishing || resp_is_dropped(resp)) {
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
    return slot != NULL &&
           router_unblock(resp->session->front->node->router, &slot->node_request, reply);
}

bool resp_blocking_refuse(struct resp_session *resp, const char *prefix, const char *text)
{
    struct buf reply = {0};
    reply_error(&reply, prefix, "%s", text);
    const bool was_waiting = unblock_with(resp, buf_bytes(&reply));
    buf_deinit(&reply);
    return was_waiting;
}

bool resp_blocking_time_out(struct resp_session *resp)
{
    const uint8_t nil = REPLY_NIL_ARRAY;
    return unblock_with(resp, bytes_of(&nil, 1));
}

void resp_blocking_stop_waiting(struct resp_session *resp)
{
    if (!resp->blocking.is_blocked) {
        return;
    }
    reply_queue_close(resp);
    if (resp->session->has_ended || resp_is_dropped(resp)) {
        (void)resp_blocking_time_out(resp);
    } else {
        (void)resp_blocking_refuse(
            resp, "UNBLOCKED",
            "this node is stopping, or is closing the connection; nothing was done");
    }
}

bool resp_blocking_is_abandoned(const struct slot *slot, struct bytes reply)
{
    const struct resp_session *resp = slot->resp;
    if (slot != resp->blocking.slot || !resp->is_closing || reply.size != 1 ||
        reply.data[0] != REPLY_NIL_ARRAY) {
        return false;
    }
    return resp_is_dropped(resp) ||
           (resp->session->has_ended && resp->session->listener->mode != LISTENER_CLUSTER);
}
