/* Keeps full order after a write in doubt. That write may still take effect in its shard, so the
 * connection's later writes wait until a *barrier*, an empty write, is committed there. */
#include "base/inline.h"
#include "base/os/heap.h"
#include "node/context/context.h"
#include "node/router/request/pipeline_private.h"

bool barrier_holds_up(const struct node_request *request)
{
    return request->order.lane == LANE_FULL_ORDER && buf_size(&request->pipeline->doubts) > 0 &&
           request_is_write(request);
}

static void barrier_done(struct node_request *barrier, struct bytes reply)
{
    (void)reply;
    struct router *router = barrier->owner;
    struct pipeline *pipeline = barrier->pipeline;
    const bool is_settled = barrier->error == ERROR_NONE;
    const bool is_gone = cluster_map_shard(router->ctx->view.map, barrier->group) == NULL;
    heap_free(barrier);
    pipeline->barrier = NULL;
    if (is_settled || is_gone) {
        buf_trim(&pipeline->doubts, sizeof(group_id));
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

Q_NOINLINE void barrier_send(struct router *router, struct pipeline *pipeline)
{
    if (pipeline->barrier != NULL) {
        return;
    }
    group_id group = 0;
    memcpy(&group, buf_bytes(&pipeline->doubts).data, sizeof group);
    pipeline->barrier = heap_alloc(sizeof *pipeline->barrier);
    *pipeline->barrier = (struct node_request){.request.op = OP_TICK,
                                               .done = barrier_done,
                                               .owner = router,
                                               .pipeline = pipeline,
                                               .is_part = true};
    request_submit_queued(router, pipeline->barrier, group);
}

Q_NOINLINE void barrier_note_doubt(const struct node_context *ctx,
                                   const struct node_request *request)
{
    const struct cluster_keyspace *keyspace = node_keyspace(ctx, request->request.keyspace);
    struct buf *doubts = &request->pipeline->doubts;
    const struct bytes known = buf_bytes(doubts);
    const size_t size = sizeof request->group;
    const bool is_known =
        known.size > 0 && memcmp(known.data + known.size - size, &request->group, size) == 0;
    if (keyspace != NULL && keyspace->is_fully_ordered && keyspace->engine == CLUSTER_ENGINE_RAFT &&
        !is_known) {
        buf_append(doubts, bytes_of(&request->group, size));
    }
}
