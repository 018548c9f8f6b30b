#include "node/router/forward/forward_check.h"

#include "base/mark.h"
#include "base/min_max.h"
#include "node/context/context.h"
#include "node/groups/groups.h"
#include "node/links/peers.h"
#include "node/links/relay.h"
#include "node/router/forward/check_message.h"
#include "node/router/forward/forwarding.h"
#include "node/router/forward/large_replies.h"
#include "node/router/request/origin.h"
#include "node/router/request/router_state.h"

#include <stdlib.h>

/* Nodes that are tried as relays at a time. */
#define RELAYS_TRIED_MAX 3

/* The time between checks, and the age at which a forward is queried. */
static uint64_t interval_ms(const struct node_context *ctx)
{
    return ctx->options.election_max_ms / 4 + 1;
}

/* A path that has not answered for this long is given up, and an older answer proves nothing. */
static uint64_t patience_ms(const struct node_context *ctx)
{
    return ctx->options.election_max_ms;
}

static void send_check(struct router *router,
                       node_id to,
                       node_id via,
                       const struct check_message *message)
{
    const bool is_control = message->kind == CHECK_ASK_CONTROL || message->kind == CHECK_CONTROL;
    struct buf *out =
        is_control && via == NODE_NONE
            ? links_send_begin_on(router->links, to, PEER_FORWARD_CHECK, CHANNEL_CONTROL)
            : relay_send_begin(router->links, to, via, PEER_FORWARD_CHECK);
    if (out != NULL) {
        check_message_write(out, message);
        relay_send_end(router->links, to, via);
    }
}

/* ---- paths ---- */

void forward_check_arm(struct router *router)
{
    if (router->forwarding->check_at_ms == 0) {
        router->forwarding->check_at_ms = router->ctx->now_ms + interval_ms(router->ctx);
    }
}

void forward_check_path(struct router *router, struct peer *peer)
{
    peer->router->path.is_wanted = true;
    forward_check_arm(router);
}

/* How long probes have gone unanswered. On the direct path they may be queued behind bulk data, so
 * the time in which that was moving does not count. */
static uint64_t unanswered_ms(const struct node_context *ctx, const struct peer *peer)
{
    const struct peer_path *path = &peer->router->path;
    const uint64_t flowing_ms = path->via == NODE_NONE ? peer->channels.flowing_at_ms : 0;
    const uint64_t since_ms = flowing_ms > path->asked_at_ms ? flowing_ms : path->asked_at_ms;
    return path->asked_at_ms != 0 ? ctx->now_ms - since_ms : 0;
}

static bool is_silent(const struct node_context *ctx, const struct peer *peer)
{
    const struct peer_path *path = &peer->router->path;
    return (!peer->connected && ctx->now_ms >= path->works_until_ms) ||
           unanswered_ms(ctx, peer) >= patience_ms(ctx) / 2;
}

/* Whether no probe has been answered for a whole election timeout, directly or through a relay. */
static bool is_unreachable(const struct node_context *ctx, const struct peer *peer)
{
    return unanswered_ms(ctx, peer) >= patience_ms(ctx);
}

static void ask_through_others(struct router *router,
                               struct peer *peer,
                               const struct check_message *question)
{
    const size_t count = links_peer_count(router->links);
    size_t tried = 0;
    for (size_t i = 0; i < count && tried < RELAYS_TRIED_MAX; i++) {
        const struct peer *relay =
            links_peer_at(router->links, peer->router->path.next_relay++ % count);
        if (relay != peer && relay->connected && relay->id != peer->router->path.via) {
            send_check(router, peer->id, relay->id, question);
            tried++;
        }
    }
}

static void probe_peer(struct router *router, struct peer *peer)
{
    struct peer_path *path = &peer->router->path;
    const struct check_message question = {.kind = CHECK_ASK_PENDING,
                                           .asked_ms = router->ctx->now_ms,
                                           .last_id = router->last_request_id};
    send_check(router, peer->id, NODE_NONE, &question);
    if (!path->is_wanted) {
        return; /* A leaderless shard has other replicas, and needs no relay. */
    }
    link_channels_query(router->links, peer->id);
    if (path->via != NODE_NONE) {
        send_check(router, peer->id, path->via, &question);
    }
    if (is_silent(router->ctx, peer)) {
        path->via = NODE_NONE;
        ask_through_others(router, peer, &question);
    }
    path->asked_at_ms = path->asked_at_ms != 0 ? path->asked_at_ms : router->ctx->now_ms;
}

void forward_check_probe_indirectly(struct router *router, node_id id)
{
    const struct check_message question = {.kind = CHECK_ASK_PENDING,
                                           .asked_ms = router->ctx->now_ms};
    for (size_t i = 0; i < links_peer_count(router->links) && groups_any_is_active(router->groups);
         i++) {
        const node_id relay = links_peer_at(router->links, i)->id;
        if (relay != id) {
            send_check(router, id, relay, &question);
        }
    }
}

uint64_t forward_check_answered_at_ms(const struct peer *peer)
{
    return peer->router->path.answered_at_ms;
}

/* Handles an answer that came through `via`. Returns true if requests take that path from now
 * on. */
static bool choose_path(const struct node_context *ctx,
                        struct peer *peer,
                        node_id via,
                        uint64_t asked_ms)
{
    struct peer_path *path = &peer->router->path;
    const bool is_better =
        via == NODE_NONE || via == path->via || (path->via == NODE_NONE && is_silent(ctx, peer));
    if (!is_better || ctx->now_ms > asked_ms + patience_ms(ctx)) {
        return false;
    }
    path->via = via;
    path->asked_at_ms = 0;
    path->works_until_ms = ctx->now_ms + patience_ms(ctx);
    return true;
}

/* ---- leaders ---- */

/* Whether requests wait for a leader that the local replica has not heard for longer than an
 * election. */
static bool misses_leader(const struct route *route)
{
    const struct replica *replica = route->replica;
    return !list_is_empty(&route->router->parked) && replica != NULL &&
           replica->raft.leader == NODE_NONE &&
           replica_age_ms(replica) >= replica->ctx->options.election_max_ms;
}

static void ask_for_leader(struct router *router, group_id group)
{
    const struct cluster_shard *shard = cluster_map_shard(router->ctx->view.map, group);
    const struct check_message question = {.kind = CHECK_ASK_LEADER, .group = group};
    for (size_t i = 0; shard != NULL && i < shard->replicas.count; i++) {
        send_check(router, shard->replicas.nodes[i], NODE_NONE, &question);
    }
}

static void report_leader(struct router *router, node_id to, group_id group)
{
    const struct replica *replica = groups_replica(router->groups, group);
    if (replica != NULL && replica->raft.leader != NODE_NONE) {
        const struct check_message answer = {
            .kind = CHECK_LEADER, .group = group, .leader = replica->raft.leader};
        send_check(router, to, NODE_NONE, &answer);
    }
}

/* Handles a peer's report of the leader. A write sent over a dead path would have an unknown
 * outcome, so the path has to answer a probe first. */
static void take_leader(struct router *router, const struct check_message *answer)
{
    struct route *route = groups_route(router->groups, answer->group);
    struct peer *leader = links_peer(router->links, answer->leader);
    if (route == NULL || leader == NULL || !misses_leader(route)) {
        return;
    }
    if (router->ctx->now_ms < leader->router->path.works_until_ms) {
        Q_MARK(LEADER_NAMED_BY_PEER);
        route->hint = leader->id;
        requests_retry_parked(router);
    } else {
        forward_check_path(router, leader);
    }
}

/* ---- the asked side ---- */

static int compare_ids(const void *left, const void *right)
{
    const uint64_t a = *(const uint64_t *)left;
    const uint64_t b = *(const uint64_t *)right;
    return (a > b) - (a < b);
}

/* Sends `answer` with the peer's forwards that are still in progress here. */
static void report_pending(struct router *router,
                           const struct peer *peer,
                           node_id via,
                           struct check_message answer)
{
    struct buf found = {0};
    (void)buf_reserve(&found, (router->request_count + 1) * sizeof(uint64_t));
    large_replies_list(router, peer, &found);
    struct list *all = &router->deadlines;
    for (struct list *link = all->next; link != all; link = link->next) {
        const struct node_request *request = LIST_ITEM(link, struct node_request, deadline_link);
        const struct remote_request *remote = (const struct remote_request *)request;
        if (request_is_remote(request) && remote->origin == peer->id &&
            remote->origin_incarnation == peer->incarnation) {
            buf_append(&found, bytes_of(&remote->origin_id, sizeof(uint64_t)));
        }
    }
    uint64_t *ids = (void *)found.data;
    const size_t count = buf_size(&found) / sizeof *ids;
    qsort(ids, count, sizeof *ids, compare_ids);
    struct buf encoded = {0};
    for (size_t i = 0; i < count; i++) {
        buf_append_uint(&encoded, ids[i], 8);
    }
    answer.pending = buf_bytes(&encoded);
    send_check(router, peer->id, via, &answer);
    buf_deinit(&encoded);
    buf_deinit(&found);
}

void forward_check_reconnected(struct router *router, node_id peer_id)
{
    const struct peer *peer = links_peer(router->links, peer_id);
    if (peer->router->forwards.id_max != 0 && groups_any_is_active(router->groups)) {
        report_pending(router, peer, NODE_NONE,
                       (struct check_message){.kind = CHECK_RECONNECTED,
                                              .last_id = peer->router->forwards.id_max});
    }
}

void router_announce_stop(struct router *router)
{
    for (size_t i = 0; i < links_peer_count(router->links) && groups_any_is_active(router->groups);
         i++) {
        send_check(router, links_peer_at(router->links, i)->id, NODE_NONE,
                   &(struct check_message){.kind = CHECK_STOPPING});
    }
}

/* ---- the asking side ---- */

/* Whether the forward can be abandoned without an error, even if its reply is only late. */
static bool is_repeatable(const struct node_request *request)
{
    return request->only_to == NODE_NONE &&
           (!request_is_write(request) || request_is_retryable(request));
}

struct pending_report {
    const struct check_message *message;
    node_id peer;
    node_id via;
    bool is_chosen; /* Requests now take this path; other paths are no longer queried. */
};

static bool is_lost(const struct router *router,
                    const struct node_request *request,
                    const void *context)
{
    const struct pending_report *report = context;
    if (request->forwarded_to != report->peer || request->id > report->message->last_id) {
        return false;
    }
    /* A report may overtake the forwards and replies of the other channel. */
    if (forward_uses_control(router->ctx, request, request->of_forward.via) !=
        (report->message->kind == CHECK_CONTROL)) {
        return false;
    }
    /* A leaderless request is never relayed, so only the direct path can tell of it. */
    if (group_is_leaderless(router->groups, request->group) &&
        (report->via != NODE_NONE || request->of_forward.is_answered)) {
        return false;
    }
    return request->of_forward.via == report->via
               ? !check_message_lists(report->message, request->id)
               : report->is_chosen && is_repeatable(request);
}

static void take_pending(struct router *router,
                         struct peer *peer,
                         node_id via,
                         const struct check_message *message)
{
    const node_id via_before = peer->router->path.via;
    const bool is_chosen =
        message->kind == CHECK_PENDING && choose_path(router->ctx, peer, via, message->asked_ms);
    const struct pending_report report = {
        .message = message, .peer = peer->id, .via = via, .is_chosen = is_chosen};
    const bool is_new_relay = via != NODE_NONE && via != via_before;
    if (is_chosen && (message->pending.size == 0 || is_new_relay)) {
        peer->asked_at_ms = 0;
    }
    size_t count = 0;
    for (size_t i = 0; i < groups_route_count(router->groups); i++) {
        count += forward_abandon(router, groups_route_at(router->groups, i), is_lost, &report);
    }
    Q_MARK_IF(FORWARD_FOUND_LOST, count > 0);
}

void forward_check_receive(struct router *router,
                           node_id from,
                           const struct peer_header *header,
                           struct reader *r)
{
    struct peer *peer = links_peer(router->links, from);
    struct check_message message;
    if (!check_message_read(r, &message) || !groups_any_is_active(router->groups)) {
        return;
    }
    switch (message.kind) {
    case CHECK_ASK_PENDING:
    case CHECK_ASK_CONTROL:
        message.kind = message.kind == CHECK_ASK_PENDING ? CHECK_PENDING : CHECK_CONTROL;
        report_pending(router, peer, header->via, message);
        return;
    case CHECK_PENDING:
    case CHECK_CONTROL:
    case CHECK_RECONNECTED:
        if (header->to_incarnation == router->ctx->identity.incarnation) {
            peer->router->path.answered_at_ms = router->ctx->now_ms;
            take_pending(router, peer, header->via, &message);
        }
        return;
    case CHECK_ASK_LEADER: report_leader(router, from, message.group); return;
    case CHECK_LEADER: take_leader(router, &message); return;
    case CHECK_STOPPING: peer->stopping = header->from_incarnation; return;
    }
}

/* When the wait for an answer begins: a large request or reply first has to cross the links. */
static uint64_t waiting_since_ms(const struct node_context *ctx,
                                 const struct node_request *request,
                                 const struct peer *peer)
{
    if (peer == NULL || is_unreachable(ctx, peer)) {
        return request->of_forward.sent_ms;
    }
    const uint64_t delivered_ms = request->of_forward.sent_ms + request_transfer_ms(request);
    const uint64_t arriving_ms = peer->channels.large_frame_at_ms;
    return arriving_ms > delivered_ms ? arriving_ms : delivered_ms;
}

/* Building large replies delays a peer's answers. Repeating the reads would add to that work, and
 * discard the pieces that have arrived. */
static bool may_build_replies(const struct node_context *ctx,
                              const struct peer *peer,
                              uint64_t sent_ms)
{
    const uint64_t piece_at_ms = peer->router->reply_piece_at_ms;
    const uint64_t timeout_ms = ctx->options.request_timeout_ms;
    if (ctx->now_ms < peer->busy_until_ms) {
        return ctx->now_ms < max_u64(piece_at_ms, sent_ms) + timeout_ms / 2;
    }
    return piece_at_ms != 0 && ctx->now_ms < piece_at_ms + timeout_ms / 4;
}

/* Whether to give up a forward that is not known to be lost. A peer may hold a request for ever, if
 * it is paused or deposed without knowing it. A node without a replica hears of no election that
 * would reveal that. */
static bool has_waited_too_long(const struct router *router,
                                const struct node_request *request,
                                const void *context)
{
    const struct route *route = context;
    if (!is_repeatable(request)) {
        return false;
    }
    const struct peer *peer = links_peer(router->links, request->forwarded_to);
    const uint64_t sent_ms = waiting_since_ms(router->ctx, request, peer);
    if (peer != NULL && router->ctx->now_ms < peer->busy_until_ms &&
        !is_unreachable(router->ctx, peer) &&
        op_has(request->request.op, COMMAND_MAY_HAVE_SCRIPT)) {
        return false; /* The peer may be running this script. */
    }
    const bool is_replaced =
        route->announced != NODE_NONE && route->announced != request->forwarded_to;
    if (!request_is_write(request) && peer != NULL && !is_replaced &&
        may_build_replies(router->ctx, peer, sent_ms)) {
        return false;
    }
    const bool is_command =
        request->pipeline != NULL && (request_is_write(request) || request->order.is_queued);
    /* Other requests, such as polls and counts, may take long at a peer that works. */
    const bool is_unanswered = peer == NULL || is_unreachable(router->ctx, peer) ||
                               (is_command && !peer_answers(router->ctx, peer));
    if (is_unanswered && !route_knows_leader(route) &&
        router->ctx->now_ms >= sent_ms + router->ctx->options.election_max_ms) {
        return true;
    }
    return is_command && request_has_origin(request) &&
           router->ctx->now_ms >= sent_ms + router->ctx->options.request_timeout_ms / 2;
}

static void check_route(struct router *router, struct route *route)
{
    if (!route->is_leaderless) {
        (void)forward_abandon(router, route, has_waited_too_long, route);
    }
    node_id asked = NODE_NONE;
    for (struct list *link = route->router->forwarded.next; link != &route->router->forwarded;
         link = link->next) {
        const struct node_request *request = request_at(link);
        struct peer *peer = links_peer(router->links, request->forwarded_to);
        if (peer == NULL ||
            router->ctx->now_ms < request->of_forward.sent_ms + interval_ms(router->ctx)) {
            continue;
        }
        if (route->is_leaderless) {
            peer->router->path.has_late_forward = true;
            continue;
        }
        peer->router->path.is_wanted = true;
        if (peer->id != asked &&
            forward_uses_control(router->ctx, request, request->of_forward.via) &&
            groups_any_is_active(router->groups)) {
            asked = peer->id;
            send_check(router, asked, NODE_NONE,
                       &(struct check_message){.kind = CHECK_ASK_CONTROL,
                                               .last_id = router->last_request_id});
        }
    }
    if (misses_leader(route) && groups_any_is_active(router->groups)) {
        ask_for_leader(router, route->group);
    }
    if (!list_is_empty(&route->router->forwarded) || !list_is_empty(&route->router->parked)) {
        forward_check_arm(router);
    }
}

void forward_check_tick(struct router *router)
{
    if (router->forwarding->check_at_ms == 0 ||
        router->ctx->now_ms < router->forwarding->check_at_ms) {
        return;
    }
    router->forwarding->check_at_ms = 0;
    for (size_t i = 0; i < groups_route_count(router->groups); i++) {
        check_route(router, groups_route_at(router->groups, i));
    }
    for (size_t i = 0; i < links_peer_count(router->links); i++) {
        struct peer *peer = links_peer_at(router->links, i);
        struct peer_path *path = &peer->router->path;
        if ((path->is_wanted || path->has_late_forward) && groups_any_is_active(router->groups)) {
            probe_peer(router, peer);
        }
        path->is_wanted = false;
        path->has_late_forward = false;
    }
}
