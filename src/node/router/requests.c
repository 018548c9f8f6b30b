/* A request from submit to its one reply. */
#include "node/router/requests.h"

#include "base/check.h"
#include "base/mark.h"
#include "base/os/heap.h"
#include "db/blocking.h"
#include "db/cross_shard/locks.h"
#include "db/fingerprint.h"
#include "db/reply.h"
#include "db/script/evaluate.h"
#include "node/context/context.h"
#include "node/context/payload.h"
#include "node/links/peers.h"
#include "node/raft/groups.h"
#include "node/raft/liveness.h"
#include "node/raft/maintenance.h"
#include "node/raft/replica.h"
#include "node/raft/shard_clock.h"
#include "node/router/admission.h"
#include "node/router/blocking/blocking.h"
#include "node/router/cross_shard/adapter.h"
#include "node/router/forward_check.h"
#include "node/router/pipeline_lanes.h"
#include "node/router/private.h"
#include "node/router/request_body.h"
#include "node/router/resolver.h"
#include "node/router/scripting.h"

static struct node_request *item(struct list *link)
{
    return LIST_ITEM(link, struct node_request, link);
}

bool request_is_write(const struct node_request *request)
{
    return op_writes(request->request.op);
}

/* ---- routing ---- */

void request_park(struct router *router, struct node_request *request)
{
    request_move(request, REQUEST_SUBMITTED); /* A read that was about to be served starts over. */
    if (lanes_take_back(router, request)) {
        return;
    }
    request_wait(request, REQUEST_PARKED,
                 &groups_route(router->groups, request->group)->router->parked);
    router->parked_count++;
    forward_check_arm(router);
}

/* Keeps the list sorted; nearly always the place is the end. */
static void insert_proposed(struct replica *replica, struct node_request *request)
{
    struct list *before = &replica->requests->proposed;
    while (before->previous != &replica->requests->proposed &&
           item(before->previous)->index > request->index) {
        before = before->previous;
    }
    request_wait(request, REQUEST_PROPOSED, before);
}

bool request_keys_stay(const struct replica *replica)
{
    return replica->machine.meta.applied_term == replica->raft.hard.term &&
           replica->machine.meta.applied_index >= replica->requests->handover_index;
}

static void note_proposed(struct router *router,
                          struct replica *replica,
                          struct node_request *request)
{
    if (op_has(request->request.op, COMMAND_MOVES_KEYS)) {
        replica->requests->handover_index = request->index;
    }
    if (op_has(request->request.op, COMMAND_LOCKS)) {
        locks_note_proposed(&replica->machine, &request->request, request->index);
    }
    request->order.term = request->term;
    request->order.is_chainable =
        request_keys_stay(replica) && !locks_may_stop(&replica->machine, &request->request);
    (void)attached_reads_add(router, request);
    if (request->order.is_chainable && request_is_remote(request)) {
        forward_note_chainable(router, request);
    }
}

static void propose(struct router *router, struct replica *replica, struct node_request *request)
{
    /* Once committed, it would stop every replica. A forwarded request was checked on arrival. */
    if (!request_is_remote(request) &&
        !request_is_well_formed(&request->request, router->ctx->args)) {
        request_refuse(router, request, "ERR", "this request is malformed; nothing was done");
        return;
    }
    if (!admission_takes_write(router, request)) {
        return;
    }
    replica_make_room(replica, 1);
    replica_wake(replica);
    raft_index index = 0;
    if (request->request.op == OP_TAKE) {
        /* Keys that have expired where they come from must not come back here. */
        shard_clock_observe_giver(replica, &request->request);
    }
    hlc_time hlc = shard_clock_stamp(replica);
    struct payload *entry = op_has(request->request.op, COMMAND_MAY_HAVE_SCRIPT) &&
                                    request_needs_evaluation(&request->request)
                                ? scripting_evaluate(router, replica, request, &hlc)
                                : maintenance_entry(replica, &request->request, request->payload);
    if (entry == NULL) {
        return;
    }
    const int err = raft_propose(&replica->raft, hlc, payload_bytes(entry), &index);
    if (err != Q_OK) {
        payload_unref(entry);
    }
    if (err == Q_EBUSY && replica->raft.transfer_target != NODE_NONE) {
        Q_MARK(REQUEST_PARKED_IN_TRANSFER);
        (forward_is_ordered(request) ? forward_reply_retry : request_park)(router, request);
        return;
    }
    if (err != Q_OK) {
        request_refuse(router, request, "BUSY", "too many writes are waiting to be committed");
        return;
    }
    replica_touch(replica);
    replica_sync_payloads(replica);
    replica_set_payload(replica, index, entry);
    request->index = index;
    request->term = replica->raft.hard.term;
    insert_proposed(replica, request);
    note_proposed(router, replica, request);
}

void request_refuse_gone(struct router *router, struct node_request *request)
{
    request_refuse(router, request, "ERR", "the keyspace was dropped; nothing was done");
}

/* The map wants a replica of the group here. One that has been taken out of its group, and is not
 * gone yet, hears nothing of it any more: what it knows of its leader is of no use. */
static bool is_member(const struct node_context *ctx, const struct replica *replica)
{
    const struct cluster_shard *shard =
        replica != NULL ? cluster_map_shard(ctx->view.map, replica->group) : NULL;
    return shard != NULL && (cluster_members_have(&shard->replicas, ctx->self) ||
                             cluster_members_have(&shard->target, ctx->self));
}

/* Who led the group when it was last asked; not one that leaves questions unanswered since. */
static node_id hint_of(const struct router *router, const struct route *route)
{
    const struct peer *peer = links_peer(router->links, route->hint);
    return peer != NULL && !peer_answers(router->ctx, peer) ? NODE_NONE : route->hint;
}

/* A leader steps down when the entry that removes it is committed, and would not learn what becomes
 * of later ones. */
static bool is_being_removed(const struct replica *leader)
{
    return !raft_configuration_has_voter(&leader->raft.configuration, leader->ctx->self);
}

static void take_as_leader(struct router *router,
                           struct replica *replica,
                           struct node_request *request)
{
    if (!lanes_may_send(request, NODE_NONE, replica->raft.hard.term)) {
        request_park(router, request);
    } else if (elsewhere_turns_away(router, replica, request)) {
        return;
    } else if (!shard_clock_admits(replica, &request->request) ||
               (request_is_write(request) && is_being_removed(replica))) {
        (forward_is_ordered(request) ? forward_reply_retry : request_park)(router, request);
    } else if (request_is_write(request)) {
        propose(router, replica, request);
    } else {
        request_start_read(router, replica, request);
    }
}

static void dispatch(struct router *router, struct node_request *request)
{
    Q_CHECK(request->link.next == &request->link);
    if (op_has(request->request.op, COMMAND_OF_REPLICA)) {
        /* It was asked once, and nobody can answer in its place. */
        request_refuse(router, request, "TRYAGAIN", "the replica has gone, or its keys have");
        return;
    }
    const struct route *route = groups_route(router->groups, request->group);
    if (route == NULL || (route->is_gone && !route->is_leaderless)) {
        if (request_is_remote(request)) {
            forward_reply_retry(router, request);
        } else {
            request_regroup(router, request);
        }
        return;
    }
    if (group_is_leaderless(router->groups, request->group)) {
        if (!fetching_awaits_key(router, request)) {
            router->leaderless->take(router->copies, request);
        }
        return;
    }
    struct replica *replica = groups_replica(router->groups, request->group);
    if (replica != NULL && causality_is_here(replica, request)) {
        request_read_again(router, replica, request);
        return;
    }
    causality_ask_leader(router->ctx, request);
    const bool leads = replica != NULL && replica->raft.role == RAFT_LEADER;
    if (leads && !snapshot_is_installing(replica) && !replica->fence.is_up) {
        resolver_note_attempt(router, request);
        take_as_leader(router, replica, request);
        return;
    }
    if (request_is_remote(request)) {
        Q_MARK(FORWARD_HOP_REFUSED);
        forward_reply_retry(router, request);
        return;
    }
    const bool knows = replica != NULL && is_member(router->ctx, replica);
    const node_id known = knows ? replica->raft.leader : NODE_NONE;
    node_id leader =
        known != NODE_NONE ? known : hint_of(router, groups_route(router->groups, request->group));
    if (!knows && leader == NODE_NONE && router->ctx->booted) {
        /* Whoever has a replica may know more; each attempt asks another one. */
        leader =
            groups_guess_leader(router->groups, request->group, request->id + request->attempts++);
    }
    const bool is_other = leader != NODE_NONE && leader != router->ctx->self;
    if (is_other && !lanes_may_send(request, leader, forward_term(router, request->group))) {
        request_park(router, request);
        return;
    }
    if (is_other && forward_send(router, request, leader)) {
        return;
    }
    if (!knows) {
        /* A hint that leads nowhere (its node is down) is not followed for ever: who is asked next
         * may know better by now. */
        groups_route(router->groups, request->group)->hint = NODE_NONE;
    }
    Q_MARK_IF(REQUEST_PARKED, router->ctx->booted && leader == NODE_NONE);
    request_park(router, request);
}

void request_route(struct router *router, struct node_request *request)
{
    request_move(request, REQUEST_SUBMITTED);
    if (!lanes_take_back(router, request)) {
        dispatch(router, request);
    }
}

void request_first_try(struct router *router, struct node_request *request)
{
    struct replica *replica = groups_replica(router->groups, request->group);
    if (op_has(request->request.op, COMMAND_OF_REPLICA)) {
        request_inspect(router, request);
    } else if (request->request.level == LEVEL_LOCAL && replica != NULL &&
               !request_is_write(request) && !replica_is_filling(replica) &&
               !changes_need_leader(replica, request)) {
        request_read_local(router, replica, request);
    } else {
        dispatch(router, request);
    }
}

/* ---- submit ---- */

void request_link_deadline(struct router *router, struct node_request *request)
{
    struct list *before = &router->deadlines;
    while (before->previous != &router->deadlines &&
           LIST_ITEM(before->previous, struct node_request, deadline_link)->deadline_ms >
               request->deadline_ms) {
        before = before->previous;
    }
    list_append(before, &request->deadline_link);
}

/* A lone request is never too large. Steps that release locks have a reserve: the requests that
 * fill the node may be waiting for those locks. Long polls count only against other polls,
 * because a change feed keeps one waiting for each shard all the time. */
static bool is_full(const struct router *router, const struct node_request *request)
{
    const size_t count = router->request_count -
                         (op_has(request->request.op, COMMAND_POLLS) ? 0 : router->poll_count);
    if (op_has(request->request.op, COMMAND_UNLOCKS)) {
        return count > router->ctx->options.parked_max + RELEASES_RESERVE;
    }
    const size_t bytes_max = router->ctx->options.waiting_bytes_max > 0
                                 ? router->ctx->options.waiting_bytes_max
                                 : WAITING_BYTES_MAX;
    return count > router->ctx->options.parked_max ||
           (router->request_bytes > bytes_max && count > 1);
}

void request_encode_token(struct router *router, struct node_request *request)
{
    uint8_t token[TOKEN_SIZE_MAX];
    struct writer w = writer_of(token, sizeof token);
    token_encode(request->token, &w);
    request->request.token = bytes_of(token, writer_size(&w));
    router->request_bytes -= request->body_size;
    request_body_encode(request);
    router->request_bytes += request->body_size;
}

/* Copies the caller's bytes. A forwarded request has its body already. */
static void take_body(struct router *router, struct node_request *request)
{
    if (!request_is_remote(request)) {
        uint8_t token[TOKEN_SIZE_MAX];
        request->request.token = causality_to_send(router, request, token);
        request->request.origin = resolver_origin(router, request);
        request_body_take(request);
    }
    router->request_count++;
    router->poll_count += op_has(request->request.op, COMMAND_POLLS);
    router->request_bytes += request->body_size;
}

void request_submit(struct router *router, struct node_request *request, group_id group)
{
    Q_CHECK(request->done != NULL);
    list_init(&request->link);
    list_init(&request->deadline_link);
    list_init(&request->id_link);
    request->id = ++router->last_request_id;
    request->index = 0;
    request->term = 0;
    request->read_now_ms = 0;
    request->key_place = 0;
    request->forwarded_to = NODE_NONE;
    request->maybe_executed = false;
    request->refused = false;
    request->attempts = 0;
    request->turned_away = 0;
    request->hops = 0;
    request->extended_ms = 0;
    request->attempt.misses = 0;
    request->group = group;
    request->round = NULL;
    request->version = (struct dot){0};
    request->confirms = 0;
    if (request->token != NULL &&
        (request->request.level == LEVEL_CAUSAL || group_is_leaderless(router->groups, group))) {
        request->token->is_bound = true;
    }
    router->ctx->now_ms = router->ctx->env->monotonic_ms(router->ctx->env->context);
    const uint32_t timeout =
        request->timeout_ms > 0 ? request->timeout_ms : router->ctx->options.request_timeout_ms;
    request->deadline_ms = router->ctx->now_ms + timeout;
    request_move(request, REQUEST_SUBMITTED);
    take_body(router, request);
    request_link_deadline(router, request);
    struct route *route = groups_route(router->groups, group);
    if (route != NULL && !request_is_remote(request)) {
        route->requests++;
    }
    if (router->ctx->failure != Q_OK) {
        request_refuse(router, request, "CLUSTERDOWN", router->ctx->failure_text);
    } else if (!request->is_part && is_full(router, request)) {
        Q_MARK(REQUEST_QUEUE_FULL);
        request_refuse(router, request, "BUSY", "too many requests are in flight on this node");
    } else if (lanes_enter(router, request)) {
        request_first_try(router, request);
    }
}

void request_refuse_unsubmitted(struct node_request *request, const char *prefix, const char *text)
{
    struct buf reply = {0};
    reply_error(&reply, prefix, "%s", text);
    request_move(request, REQUEST_DONE);
    request->refused = true;
    request->forwarded_to = NODE_NONE;
    if (request->pipeline != NULL) {
        pipeline_note_outcome(request->pipeline, reply_outcome_of(buf_bytes(&reply)));
    }
    request->done(request, buf_bytes(&reply));
    buf_deinit(&reply);
}

void router_submit(struct router *router, struct node_request *request)
{
    if (request->only_group != CLUSTER_GROUP_ROOT) {
        Q_CHECK(op_has(request->request.op, COMMAND_OF_SHARD));
        request->is_part = false;
        if (!keyspace_admits(router, request)) {
            return;
        }
        if (cluster_map_shard(router->ctx->view.map, request->only_group) == NULL) {
            /* Its route may be there still, and is about to go. */
            request_refuse_unsubmitted(request, "TRYAGAIN",
                                       "the shard has gone: its keyspace was resharded");
            return;
        }
        request_submit(router, request, request->only_group);
        return;
    }
    request->request.follows_version_3 = node_has_version(router->ctx, CLUSTER_VERSION_3);
    if (scripting_submit(router, request)) {
        return;
    }
    if (request->request.request_id.size > 0 && request->request.op != OP_OUTCOME &&
        node_has_version(router->ctx, CLUSTER_VERSION_2)) {
        request->request.fingerprint = request_fingerprint(&request->request, router->ctx->args);
        request->request.flags |= REQUEST_PACK_ID;
    }
    if (!keyspace_admits(router, request) || !admission_takes_arguments(router->ctx, request)) {
        return;
    }
    if (request->blocked != NULL && request_may_wait(&request->request)) {
        blocking_submit(router, request);
        return;
    }
    const bool spans = cross_shard_is_needed(router, &request->request);
    if (!spans && (scatter_submit(router, request) || scan_submit(router, request))) {
        return;
    }
    request->is_part = false;
    request_submit(router, request,
                   spans ? GROUP_SEVERAL : keyspace_group_of(router->ctx, &request->request));
}

/* ---- events ---- */

void requests_applied(struct replica *replica, raft_index index, raft_term term, size_t reply_start)
{
    struct list *link = list_first(&replica->requests->proposed);
    /* Terms in a log never decrease: no entry of an earlier one can follow this. */
    while (link != NULL && (item(link)->index <= index || item(link)->term < term)) {
        struct node_request *request = item(link);
        request_wait(request, REQUEST_COMPLETING, &replica->requests->completing);
        request->reply_start = reply_start;
        /* Where another entry was committed in its place it never takes effect. */
        const bool mine = request->index == index && request->term == term;
        request->reply_size = mine ? replica_batch_replies(replica).size - reply_start : SIZE_MAX;
        request->version = (struct dot){replica->machine.entry_hlc, ORIGIN_RAFT};
        link = list_first(&replica->requests->proposed);
    }
}

void requests_deliver(struct router *router, struct replica *replica)
{
    if (replica->machine.meta.layout.lock_rows > 0) {
        cross_shard_watch(router->cross_shard);
    }
    struct list *link = list_first(&replica->requests->completing);
    while (link != NULL) {
        struct node_request *request = item(link);
        if (request->reply_size == SIZE_MAX) {
            Q_MARK(REQUEST_OVERWRITTEN);
            request_retry(router, request);
        } else if (request->request.op == OP_RESOLVE) {
            resolver_answer(router, replica, request);
        } else {
            const struct bytes all = replica_batch_replies(replica);
            Q_CHECK(request->reply_start + request->reply_size <= all.size);
            request_finish(router, request,
                           bytes_of(all.data + request->reply_start, request->reply_size));
        }
        link = list_first(&replica->requests->completing);
    }
}

void requests_route_all(struct router *router, struct list *from)
{
    /* Moved aside first: a request that must wait again goes to the end of the same list. */
    struct list moved;
    list_init(&moved);
    struct list *link = list_first(from);
    while (link != NULL) {
        request_unlink_state(router, item(link));
        list_append(&moved, link);
        link = list_first(from);
    }
    link = list_first(&moved);
    while (link != NULL) {
        list_remove(link);
        request_route(router, item(link));
        link = list_first(&moved);
    }
}

void requests_role_changed(struct router *router, struct replica *replica)
{
    struct route *route = groups_route(router->groups, replica->group);
    Q_MARK_IF(REQUEST_READ_REROUTED, !list_is_empty(&replica->requests->reading));
    requests_route_all(router, &replica->requests->reading);
    requests_route_all(router, &replica->requests->due_reads);
    requests_route_all(router, &route->router->parked);
    if (replica->raft.leader != NODE_NONE) {
        forward_leader_changed(router, route, replica->raft.leader);
    }
}

void requests_fenced(struct router *router, struct replica *replica)
{
    attached_reads_fail(router, replica);
    requests_route_all(router, &replica->requests->reading);
    requests_route_all(router, &replica->requests->ready);
    requests_route_all(router, &replica->requests->due_reads);
    struct list counts;
    list_init(&counts);
    struct list *link = router->counting.next;
    while (link != &router->counting) {
        struct node_request *request = item(link);
        link = link->next;
        if (request->group == replica->group) {
            list_remove(&request->link);
            list_append(&counts, &request->link);
        }
    }
    link = list_first(&counts);
    while (link != NULL) {
        counting_stop(item(link));
        request_unlink_state(router, item(link));
        (void)request_is_turned_away(router, replica, item(link));
        link = list_first(&counts);
    }
}

void requests_jumped(struct router *router, struct replica *replica, raft_index index)
{
    attached_reads_fail(router, replica);
    struct list *link = list_first(&replica->requests->proposed);
    while (link != NULL && item(link)->index <= index) {
        struct node_request *request = item(link);
        Q_MARK(REQUEST_JUMPED);
        request_unknown(router, request);
        link = list_first(&replica->requests->proposed);
    }
    requests_serve_ready(router, replica);
}

void requests_leave(struct router *router, struct replica *replica)
{
    Q_CHECK(list_is_empty(&replica->requests->completing));
    blocking_replica_changed(router, replica, true);
    attached_reads_fail(router, replica);
    struct list *link = list_first(&replica->requests->proposed);
    while (link != NULL) {
        request_unknown(router, item(link));
        link = list_first(&replica->requests->proposed);
    }
    requests_route_all(router, &replica->requests->reading);
    requests_route_all(router, &replica->requests->ready);
    requests_route_all(router, &replica->requests->due_reads);
}

/* A write without an id cannot: only its answer, or the resolver, can tell whether it took effect
 * before its keys left. Nothing will be learnt of one whose keyspace was dropped. */
static bool can_leave_group(const struct router *router,
                            const struct node_request *request,
                            const void *unused)
{
    (void)unused;
    return !request_is_write(request) || request->request.request_id.size > 0 ||
           node_keyspace(router->ctx, request->request.keyspace) == NULL;
}

bool requests_group_gone(struct router *router, group_id group)
{
    struct route *route = groups_route(router->groups, group);
    Q_CHECK(route != NULL && route->replica == NULL && route->is_gone);
    blocking_group_gone(router, group);
    struct list *link = list_first(&route->router->parked);
    while (link != NULL) {
        request_unlink_state(router, item(link));
        request_regroup(router, item(link));
        link = list_first(&route->router->parked);
    }
    /* Leaderless replicas answer for the last of their requests, too. */
    if (!route->is_leaderless) {
        (void)forward_give_up(router, route, can_leave_group, NULL);
    }
    return resolver_group_gone(router, group) && list_is_empty(&route->router->forwarded);
}

void requests_begin_turn(struct router *router)
{
    router->read_bytes = 0;
    router->read_ms = 0;
    admission_trim_arguments(router->ctx);
    lanes_turn(router);
    blocking_serve(router);
    cross_shard_turn(router->cross_shard);
}

struct request_load requests_load(const struct router *router)
{
    return (struct request_load){.count = router->request_count,
                                 .poll_count = router->poll_count,
                                 .bytes = router->request_bytes};
}
