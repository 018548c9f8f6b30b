#include "node/router/forward/own_copy.h"

#include "base/err.h"
#include "db/reply.h"
#include "node/context/context.h"
#include "node/groups/groups.h"
#include "node/raft/replica.h"
#include "node/router/forward/forwarding.h"
#include "node/router/request/pipeline_private.h"
#include "node/router/request/requests.h"
#include "node/router/request/router_state.h"

/* A longer reply is sent, so that the link paces what the origin must hold. */
#define REPLY_BYTES_MAX ((size_t)256 * 1024)
/* The largest buffer that is kept for the next reply. */
#define SPARE_BYTES_MAX ((size_t)64 * 1024)
/* The pause after a failed offer, which has cost a round trip. */
#define PAUSE_MS 250

hlc_time own_copy_offer(const struct router *router, const struct node_request *request)
{
    if (request->request.op != OP_GET) {
        return 0;
    }
    const struct route *route = groups_route(router->groups, request->group);
    const struct replica *replica = route->replica;
    return route->router->offers_copy && replica != NULL && replica_is_usable(replica)
               ? replica->machine.meta.shard_time
               : 0;
}

void own_copy_note_large(struct router *router, const struct node_request *request)
{
    struct router_shard *shard = groups_route(router->groups, request->group)->router;
    shard->offers_copy |= request->request.op == OP_GET &&
                          router->ctx->now_ms >= shard->offers_again_ms &&
                          node_has_version(router->ctx, CLUSTER_VERSION_8);
}

static bool is_unchanged(struct replica *replica,
                         const struct node_request *request,
                         hlc_time since)
{
    return request->request.op == OP_GET && replica != NULL && replica_is_usable(replica) &&
           since <= replica->machine.meta.shard_time &&
           changes_last_time(replica, request->request.args[0]) <= since;
}

static bool is_value(struct bytes reply)
{
    return reply.size >= OWN_COPY_BYTES_MIN && reply.data[0] == REPLY_BULK;
}

void own_copy_compare(struct replica *replica, struct node_request *request, struct bytes reply)
{
    struct remote_request *remote = LIST_ITEM(request, struct remote_request, base);
    remote->is_same = remote->offered != 0 && is_value(reply) && reply.size <= REPLY_BYTES_MAX &&
                      is_unchanged(replica, request, remote->offered);
}

/* Returns false unless memory has the version that the leader has read. */
static bool read_copy(struct router *router,
                      struct replica *replica,
                      const struct node_request *request,
                      struct buf *reply)
{
    uint64_t due_ms = 0;
    const struct fetcher *fetcher = router->ctx->env->fetcher;
    if (fetcher != NULL) {
        fetcher->begin_try(fetcher->context);
    }
    const int err = machine_read_at(&replica->machine, &request->request, 0, reply, &due_ms);
    struct engine_miss miss;
    const bool has_missed = fetcher != NULL && fetcher->end_try(fetcher->context, &miss);
    node_check_read(router->ctx, err);
    return err == Q_OK && !has_missed && is_value(buf_bytes(reply)) &&
           replica->machine.met_hlc == request->version.hlc;
}

static bool finish(struct router *router, struct node_request *request, hlc_time offered)
{
    struct route *route = groups_route(router->groups, request->group);
    if (route == NULL) {
        return false;
    }
    struct buf reply = buf_take_spare(&router->forwarding->spare_reply);
    const bool is_read = is_unchanged(route->replica, request, offered) &&
                         read_copy(router, route->replica, request, &reply);
    if (is_read) {
        router->read_bytes += buf_size(&reply);
        ledger_take(router->ctx->ledger, METER_REPLY_COPIES * buf_size(&reply));
        request_finish(router, request, buf_bytes(&reply));
    } else {
        route->router->offers_copy = false;
        route->router->offers_again_ms = router->ctx->now_ms + PAUSE_MS;
    }
    buf_leave_spare(&reply, &router->forwarding->spare_reply, SPARE_BYTES_MAX);
    return is_read;
}

bool own_copy_take(struct router *router, struct node_request *request, struct bytes answer)
{
    struct reader r = reader_of(answer);
    const hlc_time offered = read_u64(&r);
    if (!reader_is_done(&r)) {
        return false;
    }
    uint8_t note[1 + sizeof offered] = {OVERLAP_NOTE};
    memcpy(note + 1, &offered, sizeof offered);
    const bool is_early = request->order.overlaps && request->order.previous != NULL;
    return (is_early && overlap_keep_reply(router, request, bytes_of(note, sizeof note))) ||
           finish(router, request, offered);
}

void own_copy_deliver(struct router *router, struct node_request *request)
{
    struct reader r = reader_of(payload_bytes(request->early_reply));
    (void)read_u8(&r); /* OVERLAP_NOTE. */
    if (!finish(router, request, read_u64(&r))) {
        request->order.is_stale = true;
        lanes_wake(router, request);
    }
}
