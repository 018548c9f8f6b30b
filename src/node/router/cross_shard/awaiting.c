#include "node/router/cross_shard/awaiting.h"

#include "base/inline.h"
#include "db/cross_shard/locks.h"
#include "node/context/context.h"
#include "node/router/forward/forwarding.h"
#include "node/router/request/router_state.h"

Q_NOINLINE void awaiting_read(struct router *router,
                              struct replica *replica,
                              struct node_request *request)
{
    if (replica->raft.role != RAFT_LEADER) {
        request_retry(router, request); /* The new leader must hear that the sender is alive. */
        return;
    }
    const uint32_t wait_ms = locks_begin_await(&replica->machine, &request->request);
    if (wait_ms == 0) {
        awaiting_answer(router, replica, request);
        return;
    }
    if (router->ctx->now_ms + wait_ms < request->deadline_ms) {
        request_set_deadline(router, request, router->ctx->now_ms + wait_ms);
    }
    request_wait(request, REQUEST_DUE, &replica->requests->due_reads);
}

void awaiting_answer(struct router *router, struct replica *replica, struct node_request *request)
{
    struct buf reply = {0};
    const int err = machine_read(&replica->machine, &request->request, &reply);
    router->read_bytes += buf_size(&reply);
    request_finish(router, request, buf_bytes(&reply));
    buf_deinit(&reply);
    node_check_read(router->ctx, err);
}
