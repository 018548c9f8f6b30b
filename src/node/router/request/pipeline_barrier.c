/* Keeps full order after a write in doubt. That write may still take effect in its shard, so the
 * connection's later requests wait until a *barrier* is committed there: an empty write (OP_TICK
 * with a = 1), or the abort of a transaction. */
#include "base/inline.h"
#include "base/os/heap.h"
#include "node/context/context.h"
#include "node/router/request/pipeline_private.h"

struct doubt {
    struct attempt_id attempt; /* Number 0 = the write was no transaction across shards. */
    group_id group;
};

bool barrier_holds_up(const struct node_request *request)
{
    const enum level level = request->request.level;
    return buf_size(&request->pipeline->doubts) > 0 && request->order.lane == LANE_FULL_ORDER &&
           (request_is_write(request) || (level != LEVEL_LOCAL && level != LEVEL_CAUSAL));
}

static void barrier_done(struct node_request *barrier, struct bytes reply)
{
    (void)reply;
    struct router *router = barrier->owner;
    struct pipeline *pipeline = barrier->pipeline;
    const bool is_settled = barrier->error == ERROR_NONE;
    const bool is_gone = cluster_map_shard(router->ctx->view.map, barrier->group) == NULL;
    pipeline->is_stuck |= !is_settled && !is_gone && pipeline->holds_up_other_shard;
    heap_free(barrier);
    pipeline->barrier = NULL;
    if (is_settled || is_gone) {
        buf_trim(&pipeline->doubts, sizeof(struct doubt));
    }
    struct node_request *head = lanes_head(router, pipeline, LANE_FULL_ORDER);
    if (is_settled || is_gone) {
        lanes_wake(router, head);
    } else if (head != NULL && head->state == REQUEST_HELD && barrier_holds_up(head)) {
        request_refuse(router, head, ERROR_CLUSTERDOWN,
                       "an earlier write of this connection is in doubt and its shard does not "
                       "answer; nothing was done");
    }
}

Q_NOINLINE void barrier_send(struct router *router, const struct node_request *head)
{
    struct pipeline *pipeline = head->pipeline;
    struct doubt doubt;
    memcpy(&doubt, buf_bytes(&pipeline->doubts).data, sizeof doubt);
    pipeline->holds_up_other_shard = head->group != doubt.group;
    if (pipeline->barrier != NULL) {
        return;
    }
    struct buf id = {0};
    attempt_id_write(&id, doubt.attempt);
    const struct bytes arg = buf_bytes(&id);
    pipeline->barrier = heap_alloc(sizeof *pipeline->barrier);
    *pipeline->barrier = (struct node_request){.request = {.op = OP_TICK, .a = 1},
                                               .done = barrier_done,
                                               .owner = router,
                                               .pipeline = pipeline,
                                               .order.is_exempt = true,
                                               .is_part = true};
    if (doubt.attempt.number != 0) {
        pipeline->barrier->request = (struct request){.op = OP_ABORT, .args = &arg, .arg_count = 1};
        shard_request_mark(&pipeline->barrier->request);
    }
    request_submit_queued(router, pipeline->barrier, doubt.group);
    buf_deinit(&id);
}

Q_NOINLINE void barrier_note_doubt(const struct node_context *ctx,
                                   const struct node_request *request,
                                   struct attempt_id attempt)
{
    const struct cluster_keyspace *keyspace = node_keyspace(ctx, request->request.keyspace);
    struct buf *doubts = &request->pipeline->doubts;
    const struct doubt doubt = {attempt, request->group};
    struct doubt last = {0};
    if (buf_size(doubts) > 0) {
        memcpy(&last, buf_bytes(doubts).data + buf_size(doubts) - sizeof last, sizeof last);
    }
    /* A barrier that is under way may have overtaken this write. */
    const bool is_known = last.group == doubt.group && attempt_id_equal(last.attempt, attempt) &&
                          (request->pipeline->barrier == NULL || buf_size(doubts) > sizeof last);
    if (!is_known && pipeline_spans_raft_shards(request->pipeline, keyspace)) {
        buf_append(doubts, bytes_of(&doubt, sizeof doubt));
    }
}
