/* WAIT: counts the followers that have everything the leader had committed when it was asked. */
#include "node/router/read/wait_replicas.h"

#include "base/mark.h"
#include "db/reply.h"
#include "node/context/context.h"
#include "node/groups/groups.h"
#include "node/router/request/requests.h"
#include "node/router/request/router_state.h"

static int64_t count_others(const struct replica *replica, raft_index index)
{
    const struct raft *raft = &replica->raft;
    int64_t count = 0;
    for (size_t i = 0; i < raft->progress_count; i++) {
        count +=
            raft->progress[i].id != raft->config.self && raft->progress[i].match_index >= index;
    }
    return count;
}

static void answer_count(struct router *router,
                         struct replica *replica,
                         struct node_request *request)
{
    struct buf reply = {0};
    reply_integer(&reply, count_others(replica, request->index));
    request_finish(router, request, buf_bytes(&reply));
    buf_deinit(&reply);
}

void wait_replicas_read(struct router *router,
                        struct replica *replica,
                        struct node_request *request,
                        const struct request *asked)
{
    if (count_others(replica, request->index) >= asked->a) {
        answer_count(router, replica, request);
        return;
    }
    Q_MARK(ACKNOWLEDGED_WAITS);
    request->due_ms = 0; /* Checked again after each acknowledgement. */
    request_wait(request, REQUEST_DUE, &replica->requests->due_reads);
}

void wait_replicas_expire(struct router *router, struct node_request *request)
{
    answer_count(router, groups_replica(router->groups, request->group), request);
}
