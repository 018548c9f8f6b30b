/* A request from submit to its one reply. */
#include "node/request/requests.h"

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
#include "node/peer/peers.h"
#include "node/replica/groups.h"
#include "node/replica/liveness.h"
#include "node/replica/maintenance.h"
#include "node/replica/replica.h"
#include "node/replica/shard_clock.h"
#include "node/request/admission.h"
#include "node/request/blocking/blocking.h"
#include "node/request/cross_shard/adapter.h"
#include "node/request/forward_check.h"
#include "node/request/pipeline_lanes.h"
#include "node/request/private.h"
#include "node/request/request_body.h"
#include "node/request/resolver.h"
#include "node/request/scripting.h"

void requests_init(struct node *node)
{
    node->requests = heap_alloc(sizeof *node->requests);
    list_init(&node->requests->deadlines);
    list_init(&node->requests->counting);
    list_init(&node->requests->scan_snapshots);
    list_init(&node->requests->inquiries);
    node->requests->forwarded = heap_alloc(ID_BUCKETS * sizeof *node->requests->forwarded);
    for (size_t i = 0; i < ID_BUCKETS; i++) {
        list_init(&node->requests->forwarded[i]);
    }
    lanes_init(node);
    attached_reads_init(node);
    elsewhere_init(node);
    fetching_init(node);
    node->requests->cross_shard = cross_shard_new(node);
}

void requests_deinit(struct node *node)
{
    cross_shard_free(node->requests->cross_shard);
    lanes_deinit(node);
    attached_reads_deinit(node);
    fetching_deinit(node);
    scripting_free(node->requests->scripting);
    buf_deinit(&node->requests->spare_reply);
    heap_free(node->requests->forwarded);
    heap_free(node->requests);
}

static struct node_request *item(struct list *link)
{
    return LIST_ITEM(link, struct node_request, link);
}

bool request_is_write(const struct node_request *request)
{
    return op_writes(request->request.op);
}

/* ---- routing ---- */

void request_park(struct node *node, struct node_request *request)
{
    request_move(request, REQUEST_SUBMITTED); /* A read that was about to be served starts over. */
    if (lanes_take_back(node, request)) {
        return;
    }
    request_wait(request, REQUEST_PARKED, &node_route(node, request->group)->parked);
    node->requests->parked_count++;
    forward_check_arm(node);
}

/* Keeps the list sorted; nearly always the place is the end. */
static void insert_proposed(struct replica *replica, struct node_request *request)
{
    struct list *before = &replica->proposed;
    while (before->previous != &replica->proposed &&
           item(before->previous)->index > request->index) {
        before = before->previous;
    }
    request_wait(request, REQUEST_PROPOSED, before);
}

bool request_keys_stay(const struct replica *replica)
{
    return replica->machine.meta.applied_term == replica->raft.hard.term &&
           replica->machine.meta.applied_index >= replica->handover_index;
}

static void note_proposed(struct replica *replica, struct node_request *request)
{
    if (op_has(request->request.op, COMMAND_MOVES_KEYS)) {
        replica->handover_index = request->index;
    }
    if (op_has(request->request.op, COMMAND_LOCKS)) {
        locks_note_proposed(&replica->machine, &request->request, request->index);
    }
    request->order.term = request->term;
    request->order.is_chainable =
        request_keys_stay(replica) && !locks_may_stop(&replica->machine, &request->request);
    (void)attached_reads_add(replica->node, request);
    if (request->order.is_chainable && request_is_remote(request)) {
        forward_note_chainable(replica->node, request);
    }
}

static void propose(struct replica *replica, struct node_request *request)
{
    struct node *node = replica->node;
    /* Once committed, it would stop every replica. A forwarded request was checked on arrival. */
    if (!request_is_remote(request) && !request_is_well_formed(&request->request, node->args)) {
        request_refuse(node, request, "ERR", "this request is malformed; nothing was done");
        return;
    }
    if (!admission_takes_write(node, request)) {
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
                                ? scripting_evaluate(replica, request, &hlc)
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
        (forward_is_ordered(request) ? forward_reply_retry : request_park)(node, request);
        return;
    }
    if (err != Q_OK) {
        request_refuse(node, request, "BUSY", "too many writes are waiting to be committed");
        return;
    }
    replica_touch(replica);
    replica_sync_payloads(replica);
    replica_set_payload(replica, index, entry);
    request->index = index;
    request->term = replica->raft.hard.term;
    insert_proposed(replica, request);
    note_proposed(replica, request);
}

void request_refuse_gone(struct node *node, struct node_request *request)
{
    request_refuse(node, request, "ERR", "the keyspace was dropped; nothing was done");
}

/* The map wants a replica of the group here. One that has been taken out of its group, and is not
 * gone yet, hears nothing of it any more: what it knows of its leader is of no use. */
static bool is_member(const struct node *node, const struct replica *replica)
{
    const struct cluster_shard *shard =
        replica != NULL ? cluster_map_shard(node->view.map, replica->group) : NULL;
    return shard != NULL && (cluster_members_have(&shard->replicas, node->self) ||
                             cluster_members_have(&shard->target, node->self));
}

/* Who led the group when it was last asked; not one that leaves questions unanswered since. */
static node_id hint_of(const struct node *node, const struct route *route)
{
    const struct peer *peer = node_peer(node, route->hint);
    return peer != NULL && !peer_answers(node, peer) ? NODE_NONE : route->hint;
}

/* A leader steps down when the entry that removes it is committed, and would not learn what becomes
 * of later ones. */
static bool is_being_removed(const struct replica *leader)
{
    return !raft_configuration_has_voter(&leader->raft.configuration, leader->node->self);
}

static void take_as_leader(struct replica *replica, struct node_request *request)
{
    if (!lanes_may_send(request, NODE_NONE, replica->raft.hard.term)) {
        request_park(replica->node, request);
    } else if (elsewhere_turns_away(replica, request)) {
        return;
    } else if (!shard_clock_admits(replica, &request->request) ||
               (request_is_write(request) && is_being_removed(replica))) {
        (forward_is_ordered(request) ? forward_reply_retry : request_park)(replica->node, request);
    } else if (request_is_write(request)) {
        propose(replica, request);
    } else {
        request_start_read(replica, request);
    }
}

static void dispatch(struct node *node, struct node_request *request)
{
    Q_CHECK(request->link.next == &request->link);
    if (request->request.op == OP_INSPECT) {
        /* It was asked once, and nobody can answer in its place. */
        request_refuse(node, request, "TRYAGAIN", "the replica has gone, or its keys have");
        return;
    }
    const struct route *route = node_route(node, request->group);
    if (route == NULL || (route->is_gone && !route->is_leaderless)) {
        if (request_is_remote(request)) {
            forward_reply_retry(node, request);
        } else {
            request_regroup(node, request);
        }
        return;
    }
    if (group_is_leaderless(node, request->group)) {
        if (!fetching_awaits_key(node, request)) {
            node->leaderless->take(node, request);
        }
        return;
    }
    struct replica *replica = node_replica(node, request->group);
    if (replica != NULL && causality_is_here(replica, request)) {
        request_read_again(replica, request);
        return;
    }
    causality_ask_leader(node, request);
    const bool leads = replica != NULL && replica->raft.role == RAFT_LEADER;
    if (leads && !snapshot_is_installing(replica) && !replica->fence.is_up) {
        resolver_note_attempt(node, request);
        take_as_leader(replica, request);
        return;
    }
    if (request_is_remote(request)) {
        Q_MARK(FORWARD_HOP_REFUSED);
        forward_reply_retry(node, request);
        return;
    }
    const bool knows = replica != NULL && is_member(node, replica);
    const node_id known = knows ? replica->raft.leader : NODE_NONE;
    node_id leader = known != NODE_NONE ? known : hint_of(node, node_route(node, request->group));
    if (!knows && leader == NODE_NONE && node->booted) {
        /* Whoever has a replica may know more; each attempt asks another one. */
        leader = groups_guess_leader(node, request->group, request->id + request->attempts++);
    }
    const bool is_other = leader != NODE_NONE && leader != node->self;
    if (is_other && !lanes_may_send(request, leader, forward_term(node, request->group))) {
        request_park(node, request);
        return;
    }
    if (is_other && forward_send(node, request, leader)) {
        return;
    }
    if (!knows) {
        /* A hint that leads nowhere (its node is down) is not followed for ever: who is asked next
         * may know better by now. */
        node_route(node, request->group)->hint = NODE_NONE;
    }
    Q_MARK_IF(REQUEST_PARKED, node->booted && leader == NODE_NONE);
    request_park(node, request);
}

void request_route(struct node *node, struct node_request *request)
{
    request_move(request, REQUEST_SUBMITTED);
    if (!lanes_take_back(node, request)) {
        dispatch(node, request);
    }
}

void request_first_try(struct node *node, struct node_request *request)
{
    struct replica *replica = node_replica(node, request->group);
    if (request->request.op == OP_INSPECT) {
        request_inspect(node, request);
    } else if (request->request.level == LEVEL_LOCAL && replica != NULL &&
               !request_is_write(request) && !replica_is_filling(replica) &&
               !changes_need_leader(replica, request)) {
        request_read_local(replica, request);
    } else {
        dispatch(node, request);
    }
}

/* ---- submit ---- */

void request_link_deadline(struct node *node, struct node_request *request)
{
    struct list *before = &node->requests->deadlines;
    while (before->previous != &node->requests->deadlines &&
           LIST_ITEM(before->previous, struct node_request, deadline_link)->deadline_ms >
               request->deadline_ms) {
        before = before->previous;
    }
    list_append(before, &request->deadline_link);
}

/* A lone request is never too large. Steps that release locks have a reserve: the requests that
 * fill the node may be waiting for those locks. Long polls count only against other polls,
 * because a change feed keeps one waiting for each shard all the time. */
static bool is_full(const struct node *node, const struct node_request *request)
{
    const size_t count =
        node->requests->request_count -
        (op_has(request->request.op, COMMAND_POLLS) ? 0 : node->requests->poll_count);
    if (request->request.op == OP_ABORT || request->request.op == OP_COMMIT) {
        return count > node->options.parked_max + RELEASES_RESERVE;
    }
    const size_t bytes_max =
        node->options.waiting_bytes_max > 0 ? node->options.waiting_bytes_max : WAITING_BYTES_MAX;
    return count > node->options.parked_max ||
           (node->requests->request_bytes > bytes_max && count > 1);
}

void request_encode_token(struct node *node, struct node_request *request)
{
    uint8_t token[TOKEN_SIZE_MAX];
    struct writer w = writer_of(token, sizeof token);
    token_encode(request->token, &w);
    request->request.token = bytes_of(token, writer_size(&w));
    node->requests->request_bytes -= request->body_size;
    request_body_encode(request);
    node->requests->request_bytes += request->body_size;
}

/* Copies the caller's bytes. A forwarded request has its body already. */
static void take_body(struct node *node, struct node_request *request)
{
    if (!request_is_remote(request)) {
        uint8_t token[TOKEN_SIZE_MAX];
        request->request.token = causality_to_send(node, request, token);
        request->request.origin = resolver_origin(node, request);
        request_body_take(request);
    }
    node->requests->request_count++;
    node->requests->poll_count += op_has(request->request.op, COMMAND_POLLS);
    node->requests->request_bytes += request->body_size;
}

void request_submit(struct node *node, struct node_request *request, group_id group)
{
    Q_CHECK(request->done != NULL);
    list_init(&request->link);
    list_init(&request->deadline_link);
    list_init(&request->id_link);
    request->id = ++node->requests->last_request_id;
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
        (request->request.level == LEVEL_CAUSAL || group_is_leaderless(node, group))) {
        request->token->is_bound = true;
    }
    node->now_ms = node->env->monotonic_ms(node->env->context);
    const uint32_t timeout =
        request->timeout_ms > 0 ? request->timeout_ms : node->options.request_timeout_ms;
    request->deadline_ms = node->now_ms + timeout;
    request_move(request, REQUEST_SUBMITTED);
    take_body(node, request);
    request_link_deadline(node, request);
    struct route *route = node_route(node, group);
    if (route != NULL && !request_is_remote(request)) {
        route->requests++;
    }
    if (node->failure != Q_OK) {
        request_refuse(node, request, "CLUSTERDOWN", node->failure_text);
    } else if (!request->is_part && is_full(node, request)) {
        Q_MARK(REQUEST_QUEUE_FULL);
        request_refuse(node, request, "BUSY", "too many requests are in flight on this node");
    } else if (lanes_enter(node, request)) {
        request_first_try(node, request);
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

void node_submit(struct node *node, struct node_request *request)
{
    if (request->only_group != CLUSTER_GROUP_ROOT) {
        Q_CHECK(op_has(request->request.op, COMMAND_OF_SHARD));
        request->is_part = false;
        if (!keyspace_admits(node, request)) {
            return;
        }
        if (cluster_map_shard(node->view.map, request->only_group) == NULL) {
            /* Its route may be there still, and is about to go. */
            request_refuse_unsubmitted(request, "TRYAGAIN",
                                       "the shard has gone: its keyspace was resharded");
            return;
        }
        request_submit(node, request, request->only_group);
        return;
    }
    request->request.follows_version_3 = node_has_version(node, CLUSTER_VERSION_3);
    if (scripting_submit(node, request)) {
        return;
    }
    if (request->request.request_id.size > 0 && request->request.op != OP_OUTCOME &&
        node_has_version(node, CLUSTER_VERSION_2)) {
        request->request.fingerprint = request_fingerprint(&request->request, node->args);
        request->request.flags |= REQUEST_PACK_ID;
    }
    if (!keyspace_admits(node, request) || !admission_takes_arguments(node, request)) {
        return;
    }
    if (request->blocked != NULL && request_may_wait(&request->request)) {
        blocking_submit(node, request);
        return;
    }
    const bool spans = cross_shard_is_needed(node, &request->request);
    if (!spans && (scatter_submit(node, request) || scan_submit(node, request))) {
        return;
    }
    request->is_part = false;
    request_submit(node, request,
                   spans ? GROUP_SEVERAL : keyspace_group_of(node, &request->request));
}

/* ---- events ---- */

void requests_applied(struct replica *replica, raft_index index, raft_term term, size_t reply_start)
{
    struct list *link = list_first(&replica->proposed);
    /* Terms in a log never decrease: no entry of an earlier one can follow this. */
    while (link != NULL && (item(link)->index <= index || item(link)->term < term)) {
        struct node_request *request = item(link);
        request_wait(request, REQUEST_COMPLETING, &replica->completing);
        request->reply_start = reply_start;
        /* Where another entry was committed in its place it never takes effect. */
        const bool mine = request->index == index && request->term == term;
        request->reply_size = mine ? replica_batch_replies(replica).size - reply_start : SIZE_MAX;
        request->version = (struct dot){replica->machine.entry_hlc, ORIGIN_RAFT};
        link = list_first(&replica->proposed);
    }
}

void requests_deliver(struct replica *replica)
{
    struct node *node = replica->node;
    if (replica->machine.meta.layout.lock_rows > 0) {
        cross_shard_watch(node->requests->cross_shard);
    }
    struct list *link = list_first(&replica->completing);
    while (link != NULL) {
        struct node_request *request = item(link);
        if (request->reply_size == SIZE_MAX) {
            Q_MARK(REQUEST_OVERWRITTEN);
            request_retry(node, request);
        } else if (request->request.op == OP_RESOLVE) {
            resolver_answer(replica, request);
        } else {
            const struct bytes all = replica_batch_replies(replica);
            Q_CHECK(request->reply_start + request->reply_size <= all.size);
            request_finish(node, request,
                           bytes_of(all.data + request->reply_start, request->reply_size));
        }
        link = list_first(&replica->completing);
    }
}

void requests_route_all(struct node *node, struct list *from)
{
    /* Moved aside first: a request that must wait again goes to the end of the same list. */
    struct list moved;
    list_init(&moved);
    struct list *link = list_first(from);
    while (link != NULL) {
        request_unlink_state(node, item(link));
        list_append(&moved, link);
        link = list_first(from);
    }
    link = list_first(&moved);
    while (link != NULL) {
        list_remove(link);
        request_route(node, item(link));
        link = list_first(&moved);
    }
}

void requests_role_changed(struct replica *replica)
{
    struct node *node = replica->node;
    struct route *route = node_route(node, replica->group);
    Q_MARK_IF(REQUEST_READ_REROUTED, !list_is_empty(&replica->reading));
    requests_route_all(node, &replica->reading);
    requests_route_all(node, &replica->due_reads);
    requests_route_all(node, &route->parked);
    if (replica->raft.leader != NODE_NONE) {
        forward_leader_changed(node, route, replica->raft.leader);
    }
}

void requests_fenced(struct replica *replica)
{
    struct node *node = replica->node;
    attached_reads_fail(replica);
    requests_route_all(node, &replica->reading);
    requests_route_all(node, &replica->ready);
    requests_route_all(node, &replica->due_reads);
    struct list counts;
    list_init(&counts);
    struct list *link = node->requests->counting.next;
    while (link != &node->requests->counting) {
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
        request_unlink_state(node, item(link));
        (void)request_is_turned_away(replica, item(link));
        link = list_first(&counts);
    }
}

void requests_jumped(struct replica *replica, raft_index index)
{
    attached_reads_fail(replica);
    struct list *link = list_first(&replica->proposed);
    while (link != NULL && item(link)->index <= index) {
        struct node_request *request = item(link);
        Q_MARK(REQUEST_JUMPED);
        request_unknown(replica->node, request);
        link = list_first(&replica->proposed);
    }
    requests_serve_ready(replica);
}

void requests_leave(struct replica *replica)
{
    struct node *node = replica->node;
    Q_CHECK(list_is_empty(&replica->completing));
    blocking_replica_changed(replica, true);
    attached_reads_fail(replica);
    struct list *link = list_first(&replica->proposed);
    while (link != NULL) {
        request_unknown(node, item(link));
        link = list_first(&replica->proposed);
    }
    requests_route_all(node, &replica->reading);
    requests_route_all(node, &replica->ready);
    requests_route_all(node, &replica->due_reads);
}

/* A write without an id cannot: only its answer, or the resolver, can tell whether it took effect
 * before its keys left. Nothing will be learnt of one whose keyspace was dropped. */
static bool can_leave_group(const struct node *node,
                            const struct node_request *request,
                            const void *unused)
{
    (void)unused;
    return !request_is_write(request) || request->request.request_id.size > 0 ||
           node_keyspace(node, request->request.keyspace) == NULL;
}

bool requests_group_gone(struct node *node, group_id group)
{
    struct route *route = node_route(node, group);
    Q_CHECK(route != NULL && route->replica == NULL && route->is_gone);
    blocking_group_gone(node, group);
    struct list *link = list_first(&route->parked);
    while (link != NULL) {
        request_unlink_state(node, item(link));
        request_regroup(node, item(link));
        link = list_first(&route->parked);
    }
    /* Leaderless replicas answer for the last of their requests, too. */
    if (!route->is_leaderless) {
        (void)forward_give_up(node, route, can_leave_group, NULL);
    }
    return resolver_group_gone(node, group) && list_is_empty(&route->forwarded);
}

void requests_begin_turn(struct node *node)
{
    node->requests->read_bytes = 0;
    node->requests->read_ms = 0;
    admission_trim_arguments(node);
    lanes_turn(node);
    blocking_serve(node);
    cross_shard_turn(node->requests->cross_shard);
}

struct request_load requests_load(const struct node *node)
{
    return (struct request_load){.count = node->requests->request_count,
                                 .poll_count = node->requests->poll_count,
                                 .bytes = node->requests->request_bytes};
}
