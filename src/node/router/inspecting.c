#include "base/check.h"
#include "base/err.h"
#include "db/inspection.h"
#include "db/machine/versions.h"
#include "db/reply.h"
#include "node/context/context.h"
#include "node/raft/groups.h"
#include "node/raft/replica.h"
#include "node/router/private.h"
#include "node/router/requests.h"

#include <inttypes.h>
#include <stdio.h>

/* ---- who answers ---- */

void request_inspect(struct router *router, struct node_request *request)
{
    const node_id to = request->only_to;
    struct replica *replica = groups_replica(router->groups, request->group);
    struct copy *copy = groups_copy(router->groups, request->group);
    if (to != NODE_NONE && to != router->ctx->self) {
        if (!forward_send(router, request, to)) {
            request_refuse(router, request, "CLUSTERDOWN", "the node cannot be reached");
        }
    } else if ((copy != NULL && router->leaderless->is_filling(copy)) ||
               (replica != NULL && replica_is_filling(replica))) {
        request_refuse(router, request, "TRYAGAIN",
                       "the node's replica of the shard is still filling");
    } else if (copy != NULL) {
        router->leaderless->inspect(copy, request);
    } else if (replica != NULL) {
        request->request.level = LEVEL_LOCAL;
        request_read_local(router, replica, request);
    } else {
        request_refuse(router, request, "TRYAGAIN", "the node has no replica of the shard yet");
    }
}
