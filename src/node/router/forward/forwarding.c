/* Forwards requests to the leader, and handles the requests that other nodes forward here.
 *
 * A FORWARD is sent once and never repeated. Its id and the receiver's incarnation in the header
 * let the receiver refuse copies that the network made. A forwarded request is never forwarded
 * again: a node that is not the leader answers RETRY, and the node the client talks to looks for
 * the leader.
 *
 * A request of a pipeline (node/router/request/pipeline.h) goes as FORWARD_ORDERED. The leader
 * takes it only if no later request of its stream has arrived; a stream is a hash of the connection
 * and the shard. It takes a write only in the term that the write names, and only if it has
 * appended the predecessor that the write names. So a write that is delayed cannot enter the log
 * behind a later one of its connection, under this leader or any other.
 *
 * node/router/forward/forward_check.h notices forwards that get no answer, and
 * node/router/forward/outcome_lookup.h finds out what became of such a write.
 */
#include "node/router/forward/forwarding.h"

#include "base/inline.h"
#include "base/mark.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "core/raft/shortcuts.h"
#include "node/context/context.h"
#include "node/context/payload.h"
#include "node/groups/groups.h"
#include "node/links/peer_message.h"
#include "node/links/peers.h"
#include "node/links/pieces.h"
#include "node/links/relay.h"
#include "node/raft/eviction/write_gate.h"
#include "node/raft/log/group_commit.h"
#include "node/raft/replica.h"
#include "node/router/forward/forward_check.h"
#include "node/router/forward/forward_fields.h"
#include "node/router/forward/forward_window.h"
#include "node/router/forward/large_replies.h"
#include "node/router/forward/outcome_lookup.h"
#include "node/router/forward/own_copy.h"
#include "node/router/forward/read_order.h"
#include "node/router/forward/slowed_forwards.h"
#include "node/router/request/causality.h"
#include "node/router/request/origin.h"
#include "node/router/request/pipeline_lanes.h"
#include "node/router/request/request_body.h"
#include "node/router/request/requests.h"
#include "node/router/request/restore_guard.h"
#include "node/router/request/router_state.h"

/* The leader gives up a little earlier, so that its answer arrives before the asker's deadline. */
#define FORWARD_MARGIN_PERCENT 90
/* How many leader hints a request follows in a row. */
#define HOPS_MAX 2

/* The size of the fields before the request in a FORWARD_ORDERED. */
#define FORWARD_HEAD_MAX 49

/* A larger write that the leader would reject for lack of a term is sent without its body. */
#define TERM_QUERY_BODY_MAX 256

static enum forward_status done_status(const struct remote_request *remote)
{
    const struct token *token = &remote->token;
    if (remote->base.token == NULL) {
        return FORWARD_DONE;
    }
    const bool is_time = token->exact_count == 1 && token->exact[0].dot.origin == ORIGIN_RAFT &&
                         token->exact[0].shard == remote->base.group && token->others_count == 0 &&
                         token->seen == 0 && token->map_version == 0;
    return is_time ? FORWARD_DONE_TIME : FORWARD_DONE_TOKEN;
}

static bool is_done(enum forward_status status)
{
    return status == FORWARD_DONE || status == FORWARD_DONE_TOKEN || status == FORWARD_DONE_TIME;
}

static struct remote_request *remote_of(struct node_request *request)
{
    return LIST_ITEM(request, struct remote_request, base);
}

/* Begins the request's forward or its reply. End with relay_send_end. */
static struct buf *begin_message(struct router *router,
                                 const struct node_request *request,
                                 node_id to,
                                 node_id via,
                                 enum peer_message_type type)
{
    return forward_uses_control(router->ctx, request, via)
               ? links_send_begin_on(router->links, to, type, CHANNEL_CONTROL)
               : relay_send_begin(router->links, to, via, type);
}

void forwarding_init(struct router *router)
{
    router->forwarding = heap_alloc(sizeof *router->forwarding);
    router->forwarding->by_id.buckets_min = REQUEST_BUCKETS_MIN;
    list_init(&router->forwarding->deferred_reads);
    list_init(&router->forwarding->inquiries);
}

void forwarding_deinit(struct router *router)
{
    large_replies_deinit(router);
    hash_table_deinit(&router->forwarding->by_id);
    buf_deinit(&router->forwarding->spare_reply);
    heap_free(router->forwarding);
}

void forwarding_end_turn(struct router *router)
{
    router->forwarding->users_changed = router->ctx->view.map->users_changed;
}

/* Whether the request may have been allowed by the users of that map version, and must not reach
 * its shard's leader now that they have changed. */
static bool has_outdated_users(const struct router *router,
                               group_id group,
                               const struct request *request,
                               uint64_t map_version)
{
    return map_version < router->ctx->view.map->users_changed &&
           (group != CLUSTER_GROUP_ROOT ||
            (op_writes(request->op) && request->op != OP_MAP_FOUND)) &&
           !op_has(request->op, COMMAND_OF_REPLICA) && !group_is_leaderless(router->groups, group);
}

/* Whether the request asks for a change of users that this node lacks (front/acl/revocation.h). */
static bool needs_newer_users(const struct router *router, const struct request *request)
{
    return request->op == OP_NOTHING && (uint64_t)request->b > router->ctx->view.map->version;
}

/* ---- the asking side ---- */

bool route_knows_leader(const struct route *route)
{
    return route->replica != NULL && route->replica->raft.leader != NODE_NONE;
}

void forward_start_over(struct node_request *request)
{
    request->attempts = 0;
    request->of_forward.hops = 0;
}

raft_term forward_term(const struct router *router, group_id group)
{
    const struct route *route = groups_route(router->groups, group);
    const struct raft *raft = route->replica != NULL ? &route->replica->raft : NULL;
    /* Use only a term that has a leader: no earlier leader can commit anything new then. */
    const raft_term here = raft != NULL && raft->leader != NODE_NONE ? raft->hard.term : 0;
    return here > route->router->leader_term ? here : route->router->leader_term;
}

/* The term with which the local replica would answer that leader's heartbeat; 0 = none. */
static raft_term term_as_follower(const struct groups *groups, group_id group, node_id leader)
{
    const struct replica *replica = groups_replica(groups, group);
    return replica != NULL && replica_is_running(replica) && replica->raft.leader == leader
               ? replica->raft.hard.term
               : 0;
}

static uint64_t skip_flags(struct router *router, const struct node_request *request, node_id to)
{
    if (!request_is_write(request) || !write_may_skip_log(request)) {
        return 0;
    }
    const bool confirms =
        term_as_follower(router->groups, request->group, to) == request->order.term;
    return SKIP_IS_ALLOWED | (write_follows_doubt(request) ? SKIP_FOLLOWS_DOUBT : 0) |
           (confirms ? SKIP_CONFIRMS_TERM : 0);
}

static void write_order(struct router *router,
                        struct node_request *request,
                        node_id to,
                        struct writer *w)
{
    const struct node_request *previous = lanes_predecessor(request);
    const bool is_write = request_is_write(request);
    /* The leader rejects a write without a term, and replies with its term and shard time. */
    const bool asks_first =
        request_has_origin(request) && outcome_lookup_lacks_recent_commit(router, request->group);
    request->order.term = is_write && !asks_first ? forward_term(router, request->group) : 0;
    request->order.is_chainable = request->order.term != 0;
    write_u64(w, is_write ? request->order.term
                          : term_as_follower(router->groups, request->group, to));
    const bool has_since = request->order.unchanged_since != 0;
    const hlc_time offered = own_copy_offer(router, request);
    write_u64(w, (previous != NULL ? previous->id : skip_flags(router, request, to)) |
                     (has_since ? READ_HAS_SINCE : 0) | (offered != 0 ? READ_HAS_OFFER : 0));
    const uint64_t stream = (request->pipeline->id * 7 + request->group) % FORWARD_STREAMS;
    const bool has_reads = is_write && attached_reads_add(router, request);
    const bool has_waited = is_write && request->of_forward.sent_ms != 0;
    write_u8(w, (uint8_t)(stream | (has_reads ? STREAM_HAS_READS : 0) |
                          (has_waited ? STREAM_HAS_WAITED : 0)));
    if (has_since) {
        write_u64(w, request->order.unchanged_since);
    }
    if (offered != 0) {
        write_u64(w, offered);
    }
    if (has_waited) {
        write_u16(w, request_waited_ms(router->ctx, request));
    }
}

/* Whether a forward can be sent to the peer now, and on which path. */
static bool find_path(struct router *router,
                      const struct node_request *request,
                      struct peer *peer,
                      node_id *out_via)
{
    /* A leaderless shard has other replicas to ask. */
    const bool may_relay = !group_is_leaderless(router->groups, request->group);
    const node_id via = may_relay ? peer->router->path.via : NODE_NONE;
    const bool is_open = peer->incarnation != 0 && (via != NODE_NONE || !peer->may_have_restarted);
    Q_MARK_IF(FORWARD_NOT_SENT, !is_open && peer->may_have_restarted);
    if (may_relay && (via != NODE_NONE || !is_open || !peer->connected)) {
        forward_check_path(router, peer);
    }
    *out_via = via;
    return is_open;
}

Q_NOINLINE bool forward_send(struct router *router, struct node_request *request, node_id to)
{
    struct peer *peer = links_peer(router->links, to);
    node_id via = NODE_NONE;
    if (peer == NULL || !find_path(router, request, peer, &via) ||
        request->deadline_ms <= router->ctx->now_ms || !groups_any_is_active(router->groups) ||
        has_outdated_users(router, request->group, &request->request,
                           router->forwarding->users_changed)) {
        return false;
    }
    const bool is_leaderless = group_is_leaderless(router->groups, request->group);
    if (is_leaderless && request->token != NULL && request->request.token.size == 0) {
        request_encode_token(router, request);
    }
    const bool is_ordered = request->pipeline != NULL && request->only_to == NODE_NONE &&
                            !is_leaderless &&
                            (request->order.is_queued || request_is_write(request));
    struct buf *out =
        begin_message(router, request, to, via, is_ordered ? PEER_FORWARD_ORDERED : PEER_FORWARD);
    if (out == NULL) {
        return false;
    }
    /* A new id each time: a request may be forwarded again after a RETRY. */
    request->id = ++router->last_request_id;
    const uint64_t left = request->deadline_ms - router->ctx->now_ms;
    const struct bytes body = payload_bytes(request_body_payload(request));
    const size_t room = FORWARD_HEAD_MAX + body.size;
    struct writer w = writer_of(buf_reserve(out, room), room);
    write_u64(&w, request->id);
    write_u32(&w, (uint32_t)(left * FORWARD_MARGIN_PERCENT / 100));
    write_u32(&w, request->group);
    if (is_ordered) {
        write_order(router, request, to, &w);
    }
    const bool only_asks_term = body.size > TERM_QUERY_BODY_MAX && is_ordered &&
                                request_is_write(request) && request->order.term == 0;
    write_bytes(&w, bytes_of(body.data, only_asks_term ? 0 : body.size));
    buf_added(out, writer_size(&w));
    relay_send_end(router->links, to, via);
    request_wait(request, REQUEST_FORWARDED,
                 &groups_route(router->groups, request->group)->router->forwarded);
    request->forwarded_to = to;
    outcome_lookup_note_attempt(router, groups_route(router->groups, request->group), request);
    request->of_forward.via = via;
    request->of_forward.is_answered = false;
    forward_check_arm(router);
    peer->asked_at_ms = peer->asked_at_ms != 0 ? peer->asked_at_ms : router->ctx->now_ms;
    hash_link_add(&router->forwarding->by_id, &request->id_link, request->id);
    router->ctx->counters.forwarded_total++;
    if (request_is_write(request)) {
        group_commit_note_write(router->groups);
    }
    return true;
}

struct node_request *forward_find(struct router *router, uint64_t id)
{
    for (struct hash_entry *link = hash_table_chain(&router->forwarding->by_id, id); link != NULL;
         link = link->next) {
        struct node_request *request = LIST_ITEM(link, struct node_request, id_link);
        if (request->id == id) {
            return request;
        }
    }
    return NULL;
}

/* Handles a RETRY: the request had no effect there. Follows the peer's leader hint if it is useful.
 * Otherwise the request waits, because this node may not know the new leader yet. */
static void forward_retried(struct router *router, struct node_request *request, node_id hint)
{
    Q_MARK(FORWARD_RETRIED);
    if (op_has(request->request.op, COMMAND_OF_REPLICA)) {
        request_retry(router, request); /* Routing refuses it: no other node can answer. */
        return;
    }
    struct route *route = groups_route(router->groups, request->group);
    const bool is_useful = links_peer(router->links, hint) != NULL;
    route->hint = is_useful ? hint : NODE_NONE;
    if (hint != request->forwarded_to) {
        /* A new leader's reply cache may begin after the last commit that is known here. */
        route->router->committed_at_ms = 0;
    }
    request_unlink_state(router, request);
    if (lanes_take_back(router, request)) {
        return;
    }
    if (route->is_gone) {
        /* The keyspace has other shards now. */
        request_hand_over(router, request, DISPATCH_REGROUP);
        return;
    }
    const bool is_slowed = hint == request->forwarded_to && forward_may_be_slowed(request) &&
                           write_gate_is_delaying(router->groups, request->group);
    /* The limit stops a loop between two nodes that name each other as leader. */
    if (is_useful && !is_slowed && request->of_forward.hops < HOPS_MAX) {
        request->of_forward.hops++;
        if (forward_send(router, request, hint)) {
            Q_MARK(FORWARD_HINTED);
            return;
        }
    }
    request->of_forward.hops = 0;
    if (forward_may_be_slowed(request)) {
        slowed_forward_park(router, route, request);
    } else {
        request_park(router, request);
    }
}

/* The leader has rejected the request and sent its term. Retries at once unless that leader is
 * deposed. */
static void take_term(struct router *router, struct node_request *request, struct reader *r)
{
    const raft_term term = read_u64(r);
    const bool is_current = term >= forward_term(router, request->group);
    if (is_current) {
        groups_route(router->groups, request->group)->router->leader_term = term;
        outcome_lookup_note_committed(router, request->group, read_u64(r));
    }
    if (is_current && request_is_write(request) && term > request->order.term) {
        request->of_forward.hops = 0; /* Terms only grow: this cannot loop. */
    }
    request->may_skip_log &= term != request->order.term; /* It starts over only once. */
    forward_retried(router, request, is_current ? request->forwarded_to : NODE_NONE);
}

/* Reads the causal token that precedes the reply. Returns false if it is malformed. */
static bool take_token(struct router *router,
                       struct node_request *request,
                       enum forward_status status,
                       struct reader *r)
{
    struct token token = {0};
    request->version.origin = status == FORWARD_DONE_TOKEN ? read_u32(r) : ORIGIN_RAFT;
    request->version.hlc = read_u64(r);
    if (status == FORWARD_DONE_TOKEN) {
        token_decode(r, &token);
    } else {
        token_need(&token, request->group, (struct dot){read_u64(r), ORIGIN_RAFT});
    }
    if (r->failed) {
        return false;
    }
    if (request->token != NULL) {
        token_merge(request->token, &token);
    }
    const hlc_time time = token_raft_time(&token, request->group);
    causality_confirmed(router, request, time);
    if (request->order.overlaps && time != 0) {
        outcome_lookup_note_committed(router, request->group, time);
    }
    return true;
}

static bool is_past_leaders_deadline(const struct node_context *ctx,
                                     const struct node_request *request)
{
    const uint64_t sent_ms = request->of_forward.sent_ms;
    return ctx->now_ms >= sent_ms + (request->deadline_ms - sent_ms) * FORWARD_MARGIN_PERCENT / 100;
}

static void take_answer(struct router *router,
                        struct node_request *request,
                        enum forward_status status,
                        bool is_same,
                        struct bytes reply)
{
    struct reader r = reader_of(reply);
    if (status != FORWARD_DONE && !take_token(router, request, status, &r)) {
        return; /* The request ends at its deadline. */
    }
    struct route *route = groups_route(router->groups, request->group);
    if (!route_knows_leader(route) && !route->is_leaderless && request->only_to == NODE_NONE) {
        /* A local replica needs no hint: it learns of a new leader sooner. */
        route->hint = request->forwarded_to;
    }
    const struct bytes answer = read_bytes(&r, reader_left(&r));
    if (is_same) {
        if (!own_copy_take(router, request, answer)) {
            forward_retried(router, request, request->forwarded_to);
        }
        return;
    }
    if (request_is_retryable(request) && reply_outcome_of(answer) == REPLY_OUTCOME_IN_DOUBT &&
        (request->awaits_outcome != NULL || !is_past_leaders_deadline(router->ctx, request))) {
        request_handle_unknown(router,
                               request); /* The leader stops, or has lost track of the entry. */
        return;
    }
    if (request_has_origin(request) && request->version.hlc != 0) {
        outcome_lookup_note_committed(router, request->group, request->version.hlc);
    }
    if (request_is_write(request) && !route->is_leaderless && request->version.hlc != 0) {
        group_commit_note_answer(router->groups);
    }
    if (answer.size > SMALL_REPLY_MAX) {
        ledger_take(router->ctx->ledger, METER_REPLY_COPIES * answer.size);
    }
    if (answer.size >= OWN_COPY_BYTES_MIN) {
        own_copy_note_large(router, request);
    }
    const bool may_be_slowed = forward_may_be_slowed(request);
    request_finish(router, request, answer);
    if (may_be_slowed) {
        slowed_forward_answered(router, route);
    }
}

void forward_reply_receive(struct router *router, node_id from, struct reader *r)
{
    links_peer(router->links, from)->asked_at_ms = 0;
    const uint64_t id = read_u64(r);
    struct reply_prefixes prefixes = {0};
    const uint8_t status = reply_status_read(r, &prefixes);
    const struct bytes reply = read_bytes(r, reader_left(r));
    struct node_request *request = forward_find(router, id);
    if (r->failed || request == NULL || status > FORWARD_HINTED ||
        (prefixes.is_same && request_is_write(request))) {
        Q_MARK_IF(FORWARD_REPLY_LATE, !r->failed && request == NULL);
        return; /* The reply is malformed, a duplicate, or too late. */
    }
    request_times_add(&request->times, &prefixes.times);
    request->order.unchanged_since = prefixes.is_unchanged ? request->order.unchanged_since : 0;
    if (is_done(status)) {
        take_answer(router, request, (enum forward_status)status, prefixes.is_same, reply);
        return;
    }
    if (status == FORWARD_HINTED) {
        request->of_forward.is_answered = true;
        router->leaderless->take_hinted_reply(router->leaderless_shards, from, id, reply);
        return;
    }
    if (status == FORWARD_REFUSED) {
        request_refuse_remotely(router, request, reply);
        return;
    }
    struct reader rest = reader_of(reply);
    if (status == FORWARD_OUT_OF_ORDER) {
        take_term(router, request, &rest);
        return;
    }
    const node_id hint = read_u32(&rest);
    request->waits_for_script =
        hint == from && router->ctx->now_ms < links_peer(router->links, from)->busy_until_ms;
    forward_retried(router, request,
                    rest.failed || hint == request->forwarded_to ? NODE_NONE : hint);
}

/* ---- the asked side ---- */

static void send_reply(struct router *router,
                       const struct remote_request *remote,
                       enum forward_status status,
                       struct bytes reply)
{
    /* If the origin has restarted, no request waits there. */
    const struct peer *origin = links_peer(router->links, remote->origin);
    if (origin == NULL || origin->incarnation != remote->origin_incarnation) {
        Q_MARK(FORWARD_ORIGIN_GONE);
        return;
    }
    const bool is_same =
        remote->is_same && is_done(status) && !large_reply_is_needed(router, remote, reply.size);
    reply = is_same ? bytes_of(&remote->offered, sizeof remote->offered) : reply;
    const size_t size = buf_size(&remote->hint) + reply.size;
    const bool is_large = large_reply_is_needed(router, remote, size);
    struct buf *out = is_large ? large_reply_begin(router, remote, size)
                               : begin_message(router, &remote->base, remote->origin, remote->via,
                                               PEER_FORWARD_REPLY);
    if (out == NULL) {
        return;
    }
    buf_append_uint(out, remote->origin_id, 8);
    if (remote->base.order.unchanged_since != 0) {
        buf_append_uint(out, FORWARD_UNCHANGED, 1);
    }
    if (is_same) {
        buf_append_uint(out, FORWARD_SAME, 1);
    }
    reply_times_append(&remote->base.times, out);
    if (buf_size(&remote->hint) > 0) {
        buf_append_uint(out, FORWARD_HINTED, 1);
        buf_append(out, buf_bytes(&remote->hint));
    }
    buf_append_uint(out, (uint64_t)status, 1);
    if (status == FORWARD_DONE_TOKEN) {
        uint8_t head[12 + TOKEN_SIZE_MAX];
        struct writer w = writer_of(head, sizeof head);
        write_u32(&w, remote->base.version.origin);
        write_u64(&w, remote->base.version.hlc);
        token_encode(&remote->token, &w);
        buf_append(out, bytes_of(head, writer_size(&w)));
    } else if (status == FORWARD_DONE_TIME) {
        buf_append_uint(out, remote->base.version.hlc, 8);
        buf_append_uint(out, remote->token.exact[0].dot.hlc, 8);
    }
    buf_append(out, reply);
    if (!is_large) {
        relay_send_end(router->links, remote->origin, remote->via);
    }
}

static void send_term(struct router *router,
                      const struct remote_request *remote,
                      const struct replica *replica)
{
    uint8_t answer[16];
    struct writer w = writer_of(answer, sizeof answer);
    write_u64(&w, replica->raft.leader != NODE_NONE ? replica->raft.hard.term : 0);
    write_u64(&w, replica->machine.meta.shard_time);
    send_reply(router, remote, FORWARD_OUT_OF_ORDER, bytes_of(answer, sizeof answer));
}

struct received_forward {
    struct remote_request remote; /* First, so that freeing it frees the whole. */
    uint64_t predecessor;
};

static void remote_done(struct node_request *request, struct bytes reply)
{
    struct remote_request *remote = remote_of(request);
    struct router *router = request->owner;
    struct buf too_big = {0};
    if (!large_reply_fits(router, request, remote->origin, reply.size, &too_big)) {
        reply = buf_bytes(&too_big);
        remote->is_same = false;
    }
    struct replica *replica = groups_replica(router->groups, request->group);
    const uint64_t predecessor = LIST_ITEM(remote, struct received_forward, remote)->predecessor;
    if (read_order_admit_reply(router, remote, predecessor)) {
        send_reply(router, remote, request->refused ? FORWARD_REFUSED : done_status(remote), reply);
    } else if (replica != NULL) {
        send_term(router, remote, replica);
    } else {
        forward_send_retry(router, remote);
    }
    if (remote->has_reads && replica != NULL) {
        raft_send_delayed(&replica->raft, remote->origin);
        replica_touch(replica);
    }
    buf_deinit(&too_big);
    buf_deinit(&remote->hint);
    heap_free(remote);
}

void forward_send_retry(struct router *router, const struct remote_request *remote)
{
    const struct replica *replica = groups_replica(router->groups, remote->base.group);
    uint8_t leader[4];
    struct writer w = writer_of(leader, sizeof leader);
    write_u32(&w, replica != NULL ? replica->raft.leader : NODE_NONE);
    send_reply(router, remote, FORWARD_RETRY, bytes_of(leader, writer_size(&w)));
}

Q_NOINLINE void forward_reply_retry(struct router *router, struct node_request *request)
{
    struct remote_request *remote = remote_of(request);
    const struct replica *replica = groups_replica(router->groups, request->group);
    if (request->is_unlogged && replica != NULL && replica->raft.role == RAFT_LEADER) {
        send_term(router, remote, replica); /* Its origin sends it again at once. */
    } else {
        forward_send_retry(router, remote);
    }
    router_cancel(router, request);
    heap_free(remote);
}

void forward_note_chainable(struct router *router, const struct node_request *request)
{
    if (forward_is_ordered(request)) {
        const struct remote_request *remote = (const struct remote_request *)request;
        bit_set(links_peer(router->links, remote->origin)->router->forwards.chainable,
                remote->origin_id, true);
    }
}

static bool is_in_order(const struct router *router,
                        const struct replica *replica,
                        const struct remote_request *remote,
                        const struct forward_order *order,
                        uint64_t sender_map_version)
{
    struct forwards_taken *taken = &links_peer(router->links, remote->origin)->router->forwards;
    uint64_t *id_max = &taken->stream_id_max[order->stream % FORWARD_STREAMS];
    if (remote->origin_id < *id_max) {
        return false;
    }
    *id_max = remote->origin_id;
    if (!op_writes(remote->base.request.op)) {
        return true;
    }
    /* Sent before a reshard: its key may have left, been written elsewhere, and come back. */
    const bool predates_reshard = sender_map_version < migration_job(&replica->machine.ownership) &&
                                  sender_map_version < router->ctx->view.map->version;
    const bool has_predecessor =
        order->predecessor == 0 || (is_in_window(taken, order->predecessor) &&
                                    bit_is_set(taken->chainable, order->predecessor));
    if (remote->has_reads && !attached_reads_reach(replica, remote->origin)) {
        return false;
    }
    return order->term == replica->raft.hard.term && has_predecessor && !predates_reshard;
}

/* An ordered forward without a body asks for the leader's term. */
static void answer_without_request(struct router *router,
                                   struct remote_request *remote,
                                   struct bytes body)
{
    const struct replica *replica = groups_replica(router->groups, remote->base.group);
    if (remote->is_ordered && body.size == 0 && replica != NULL &&
        replica->raft.role == RAFT_LEADER) {
        send_term(router, remote, replica);
    } else {
        forward_send_retry(router, remote);
    }
}

static bool has_proposed_forward(const struct replica *replica)
{
    struct list *end = &replica->requests->proposed;
    for (struct list *at = end->next; at != end; at = at->next) {
        if (request_is_remote(request_at(at))) {
            return true;
        }
    }
    return false;
}

/* Many nodes can forward more bytes than a leader holds. While its shard commits other writes, a
 * forward then goes back to wait at its origin. Several forwards leave half to this node's clients.
 * A single one leaves a quarter, or those clients could keep it out. */
static bool must_wait_at_origin(const struct router *router,
                                const struct remote_request *remote,
                                size_t size)
{
    const size_t total = router->request_bytes + size;
    const size_t limit = requests_bytes_max(router);
    const size_t total_max = min_u64(limit, UNCOMMITTED_BYTES_MAX) / 4 * 3;
    if (total <= min_u64(limit / 2, total_max) || !op_adds_data(remote->base.request.op)) {
        return false;
    }
    const struct replica *replica = groups_replica(router->groups, remote->base.group);
    return replica != NULL && (total > total_max ? !list_is_empty(&replica->requests->proposed)
                                                 : has_proposed_forward(replica));
}

/* Returns false, after replying, if this node cannot take the ordered forward now. */
static bool admit_ordered(struct router *router,
                          const struct remote_request *remote,
                          const struct forward_order *order,
                          uint64_t sender_map_version)
{
    const struct replica *replica = groups_replica(router->groups, remote->base.group);
    if (replica == NULL ||
        (replica->raft.role != RAFT_LEADER && op_writes(remote->base.request.op))) {
        return true; /* Routing sends it back, naming the leader. */
    }
    if (is_in_order(router, replica, remote, order, sender_map_version)) {
        return true;
    }
    send_term(router, remote, replica);
    return false;
}

/* The writes whose outcome an OP_RESOLVE asks about must not enter the log after it. */
static void refuse_earlier_forwards(struct forwards_taken *taken, uint64_t id)
{
    for (size_t i = 0; i < FORWARD_STREAMS; i++) {
        taken->stream_id_max[i] = id > taken->stream_id_max[i] ? id : taken->stream_id_max[i];
    }
}

struct node_request *forward_receive(struct router *router,
                                     node_id from,
                                     const struct peer_header *header,
                                     struct reader *r)
{
    const uint64_t id = read_u64(r);
    const uint32_t timeout_ms = read_u32(r);
    const group_id group = read_u32(r);
    const struct forward_order order =
        header->type == PEER_FORWARD_ORDERED ? forward_order_read(r) : (struct forward_order){0};
    const struct bytes body = read_bytes(r, reader_left(r));
    struct router_peer *peer = links_peer(router->links, from)->router;
    const bool is_for_map = group == CLUSTER_GROUP_ROOT && header->type == PEER_FORWARD;
    if (r->failed || header->to_incarnation != router->ctx->identity.incarnation ||
        !forward_is_new(is_for_map ? &peer->map_forwards : &peer->forwards, id)) {
        return NULL;
    }
    struct received_forward *received = heap_alloc(sizeof *received);
    received->predecessor = order.predecessor;
    struct remote_request *remote = &received->remote;
    remote->base.group = group;
    remote->origin = from;
    remote->via = header->via;
    remote->origin_incarnation = header->from_incarnation;
    remote->origin_id = id;
    remote->is_ordered = header->type == PEER_FORWARD_ORDERED;
    remote->has_reads = (order.stream & STREAM_HAS_READS) != 0;
    remote->stream = order.stream % FORWARD_STREAMS;
    remote->follows_write = order.predecessor != 0;
    remote->base.may_skip_log = order.skip_flags != 0;
    remote->follows_doubt = (order.skip_flags & SKIP_FOLLOWS_DOUBT) != 0;
    const bool confirms = order.skip_flags == 0 || (order.skip_flags & SKIP_CONFIRMS_TERM) != 0;
    remote->origin_term = confirms ? order.term : 0;
    remote->waited_ms = order.waited_ms;
    remote->offered = order.offered;
    remote->base.order.unchanged_since = order.unchanged_since;
    remote->base.is_remote = true;
    remote->base.done = remote_done;
    remote->base.owner = router;
    remote->base.timeout_ms = timeout_ms > 0 ? timeout_ms : 1;
    if (groups_route(router->groups, group) == NULL ||
        (restore_guard_is_needed(router) &&
         restore_guard_outdates(router, group, header->map_version)) ||
        request_decode(body, &remote->base.request, router->ctx->args) != Q_OK ||
        has_outdated_users(router, group, &remote->base.request, header->map_version) ||
        needs_newer_users(router, &remote->base.request) ||
        (remote->is_ordered && must_wait_at_origin(router, remote, body.size))) {
        answer_without_request(router, remote, body);
        heap_free(remote);
        return NULL;
    }
    if (remote->is_ordered && !admit_ordered(router, remote, &order, header->map_version)) {
        heap_free(remote);
        return NULL;
    }
    if (remote->base.request.op == OP_RESOLVE) {
        refuse_earlier_forwards(&peer->forwards, id);
    }
    if (remote->base.request.token.size > 0) {
        struct reader token = reader_of(remote->base.request.token);
        token_decode(&token, &remote->token); /* A malformed token counts as empty. */
    }
    if (remote->base.request.token.size > 0 || !group_is_leaderless(router->groups, group)) {
        remote->base.token = &remote->token;
    }
    request_body_copy(&remote->base, body);
    return request_enter(router, &remote->base, group) ? &remote->base : NULL;
}
