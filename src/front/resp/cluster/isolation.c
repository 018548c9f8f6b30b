#include "front/resp/cluster/isolation.h"

#include "base/inline.h"
#include "front/pubsub/channels.h"
#include "front/request_level.h"
#include "front/resp/reply_queue.h"
#include "front/resp/session.h"

#define CAUSE "this node cannot reach a majority; "

static bool reaches_a_leader(const struct node *node, keyspace_id keyspace)
{
    const struct cluster_map *map = node_map(node->ctx);
    for (size_t i = 0; map != NULL && i < map->shard_count; i++) {
        const node_id leader = map->shards[i].keyspace == keyspace
                                   ? node_group_leader(node->control, map->shards[i].group)
                                   : NODE_NONE;
        if (failover_hears(node, leader) && node_is_alive(node->control, leader)) {
            return true;
        }
    }
    return false;
}

static bool is_unreachable(const struct front *front, keyspace_id id)
{
    const struct cluster_keyspace *keyspace =
        failover_is_isolated(front) ? node_keyspace(front->node->ctx, id) : NULL;
    return keyspace != NULL && keyspace->engine == CLUSTER_ENGINE_RAFT &&
           !reaches_a_leader(front->node, keyspace->id);
}

static bool is_standalone(const struct resp_session *resp)
{
    return resp->session->listener->mode == LISTENER_STANDALONE;
}

static bool needs_leader(enum op op, enum cluster_level level)
{
    return op_writes(op) || level == CLUSTER_LEVEL_LINEARIZABLE;
}

bool isolation_affects(const struct resp_session *resp)
{
    return is_unreachable(resp->session->front, resp->keyspace);
}

Q_NOINLINE bool isolation_refuses(struct call *call)
{
    struct resp_session *resp = call->resp;
    if (!isolation_affects(resp) || !is_standalone(resp) ||
        !needs_leader(call->request.op, request_level_named(call->keyspace, call->request.level))) {
        return false;
    }
    resp_print_error_format(call->out, "CLUSTERDOWN", CAUSE "nothing was done");
    reply_queue_close(resp);
    return true;
}

void isolation_note_reply(struct resp_session *resp, struct bytes printed)
{
    if ((bytes_starts_with(printed, "-CLUSTERDOWN ") ||
         bytes_starts_with(printed, "-OUTCOMEUNKNOWN ")) &&
        is_standalone(resp) && isolation_affects(resp)) {
        reply_queue_close(resp);
    }
}

/* A blocking pop that may have taken an element waits on: an error would lose the element. */
static bool waits_in_vain(const struct slot *slot)
{
    const struct request *request = &slot->node_request.request;
    return !slot->is_done && slot->task == NULL && !slot->node_request.is_taking &&
           needs_leader(request->op, slot->level) &&
           is_unreachable(slot->resp->session->front, request->keyspace);
}

/* Fails a request. A write gets OUTCOMEUNKNOWN, because it may already have reached a log. */
static void fail_slot(struct slot *slot)
{
    struct node_request *request = &slot->node_request;
    struct buf reply = {0};
    if (op_writes(request->request.op)) {
        reply_error(&reply, "OUTCOMEUNKNOWN", CAUSE "the write may or may not take effect");
    } else {
        reply_error(&reply, "CLUSTERDOWN", CAUSE "nothing was done");
    }
    router_cancel(slot->resp->session->front->node->router, request);
    request_answer(request, reply_error_code(buf_bytes(&reply)), buf_bytes(&reply));
    buf_deinit(&reply);
}

static void end_waits(struct resp_session *resp)
{
    if (resp->blocking.slot != NULL && waits_in_vain(resp->blocking.slot)) {
        reply_queue_close(resp);
        (void)resp_blocking_refuse(resp, "CLUSTERDOWN", CAUSE "nothing was done");
    }
    /* Fail the newest first, so that failing an earlier request does not start a later one. */
    for (size_t i = resp->slot_count; i > 0; i--) {
        if (i <= resp->slot_count && waits_in_vain(slot_at(resp, i - 1))) {
            reply_queue_close(resp);
            fail_slot(slot_at(resp, i - 1));
        }
    }
}

void isolation_end_waits(struct front *front, bool is_new)
{
    const struct list *end = &front->sessions;
    for (struct list *at = end->next; at != end; at = at->next) {
        struct resp_session *resp = LIST_ITEM(at, struct session, link)->resp;
        if (resp == NULL || !is_standalone(resp)) {
            continue;
        }
        end_waits(resp);
        /* Subscribers to keyspace notifications stay: those resume without loss when the node has
         * caught up. */
        if (is_new && resp->subscriber != NULL && resp->subscriber->notifier == NULL &&
            isolation_affects(resp)) {
            resp_drop(resp, DROP_ISOLATED, "this node cannot reach a majority");
        }
    }
}
