#include "node/router/request/pipeline_lanes.h"

#include "base/hash.h"
#include "base/inline.h"
#include "base/os/heap.h"
#include "db/pubsub/logged_messages.h"
#include "db/script/evaluate.h"
#include "db/transaction.h"
#include "node/context/context.h"
#include "node/router/private.h"
#include "node/router/request/admission.h"
#include "node/router/request/moved_keys.h"
#include "node/router/request/requests.h"
#include "node/router/router.h"

/* Limit on the held requests that start together; more than a session has in flight. */
#define WINDOW_MAX 2048

/* The lane of a Raft shard is its group id; the others lie above all group ids. */
#define LANE_FULL_ORDER (UINT64_C(1) << 32)
#define LANE_KEY_BIT    (UINT64_C(1) << 63)
#define LANE_SEVERAL    (UINT64_C(2) << 32)

/* ---- which lane ---- */

struct lane_finder {
    const struct router *router;
    keyspace_id keyspace;
    uint64_t lane; /* 0 = no key so far. */
};

static bool add_key(void *context, struct bytes key)
{
    struct lane_finder *finder = context;
    const uint64_t lane = view_old_group_of_key(&finder->router->ctx->view, finder->keyspace, key);
    finder->lane = finder->lane == 0 || finder->lane == lane ? lane : LANE_SEVERAL;
    return finder->lane != LANE_SEVERAL;
}

/* The request's group is its lane, unless keys may have moved since the group was chosen. */
static uint64_t lane_of(const struct router *router,
                        const struct node_request *request,
                        const struct cluster_keyspace *keyspace)
{
    if (keyspace == NULL) {
        return request->group; /* The request will be refused. */
    }
    if (keyspace->is_fully_ordered) {
        return LANE_FULL_ORDER;
    }
    if (request->group == GROUP_SEVERAL) {
        return LANE_SEVERAL;
    }
    if (keyspace->engine == CLUSTER_ENGINE_RAFT && keyspace->next_count == 0 &&
        !request->order.is_in_backlog) {
        return request->group;
    }
    const struct request *asked = &request->request;
    if (keyspace->engine == CLUSTER_ENGINE_LEADERLESS) {
        return hash_bytes(asked->args[0]) | LANE_KEY_BIT;
    }
    struct lane_finder finder = {.router = router, .keyspace = keyspace->id};
    (void)request_all_keys(asked, router->ctx->args, REQUEST_ARGS_MAX, add_key, &finder);
    return finder.lane;
}

/* Whether the request has a script that may name keys of any lane when it runs. */
static bool may_leave_lane(const struct node_context *ctx,
                           const struct node_request *request,
                           const struct cluster_keyspace *keyspace)
{
    return keyspace_crosses_shards(ctx, keyspace) && keyspace_has_several_shards(keyspace) &&
           request_is_well_formed(&request->request, ctx->args) &&
           request_has_script(&request->request);
}

/* Published messages reach subscribers in commit order, so requests that publish must commit in the
 * order sent. */
Q_NOINLINE static bool may_publish(const struct node_request *request,
                                   const struct cluster_keyspace *keyspace)
{
    const struct request *asked = &request->request;
    return keyspace != NULL && (asked->op != OP_EXEC || transaction_fits(asked)) &&
           request_may_publish(asked);
}

/* ---- lanes ---- */

static uint64_t lane_hash(const struct pipeline *pipeline, uint64_t lane)
{
    return pipeline->id * 61 + lane;
}

static struct node_request *find_tail(const struct router *router,
                                      const struct pipeline *pipeline,
                                      uint64_t lane)
{
    if (lane == pipeline->first_lane) {
        return pipeline->first_lane_tail;
    }
    for (struct hash_entry *link =
             hash_table_chain(&router->lanes.tails, lane_hash(pipeline, lane));
         link != NULL; link = link->next) {
        struct node_request *tail = LIST_ITEM(link, struct node_request, order.tail_link);
        if (tail->pipeline == pipeline && tail->order.lane == lane) {
            return tail;
        }
    }
    return NULL;
}

/* Makes `tail` the last request of the lane instead of `old`. Either may be NULL. */
static inline void replace_tail(struct router *router,
                                struct pipeline *pipeline,
                                uint64_t lane,
                                struct node_request *old,
                                struct node_request *tail)
{
    if (lane == pipeline->first_lane) {
        pipeline->first_lane_tail = tail;
        return;
    }
    if (old != NULL) {
        hash_link_remove(&old->order.tail_link);
    }
    if (tail != NULL) {
        hash_link_add(&router->lanes.tails, &tail->order.tail_link, lane_hash(pipeline, lane));
    }
}

/* Appends the request to its lane. Returns false if it has to wait until the lanes are empty. */
static bool try_queue(struct router *router, struct node_request *request)
{
    struct pipeline *pipeline = request->pipeline;
    const struct cluster_keyspace *keyspace = node_keyspace(router->ctx, request->request.keyspace);
    const uint64_t lane = lane_of(router, request, keyspace);
    const bool keeps_one_lane =
        (op_has(request->request.op, COMMAND_MAY_HAVE_SCRIPT) &&
         (may_publish(request, keyspace) || may_leave_lane(router->ctx, request, keyspace))) ||
        pipeline->announcing_count > 0 || (pipeline->keeps_one_lane && pipeline->queued_count > 0);
    if (pipeline->queued_count == 0) {
        pipeline->first_lane = lane;
        pipeline->only_lane = lane;
        pipeline->map_version = router->ctx->view.map->version;
        pipeline->is_exclusive = lane == LANE_SEVERAL;
        pipeline->has_moved_keys &= request->order.is_in_backlog;
    } else if (pipeline->is_exclusive || lane == LANE_SEVERAL ||
               (keeps_one_lane && lane != pipeline->only_lane) ||
               (keyspace != NULL && keyspace->changed > pipeline->map_version)) {
        return false;
    }
    pipeline->only_lane = lane == pipeline->only_lane ? lane : LANE_SEVERAL;
    pipeline->keeps_one_lane = keeps_one_lane;
    struct node_request *tail = find_tail(router, pipeline, lane);
    if (tail != NULL) {
        tail->order.next = request;
    }
    if (request->order.is_in_backlog) {
        list_remove(&request->order.link);
    }
    request->order = (struct pipeline_place){.previous = tail, .lane = lane, .is_queued = true};
    replace_tail(router, pipeline, lane, tail, request);
    pipeline->queued_count++;
    return true;
}

/* A held request is started in the next turn, never from within another request's reply
 * callback. */
static void wake_request(struct router *router, struct node_request *request)
{
    if (request != NULL && request->state == REQUEST_HELD && list_is_empty(&request->link)) {
        list_append(&router->lanes.ready, &request->link);
    }
}

static struct node_request *backlog_first(struct pipeline *pipeline)
{
    struct list *link = list_first(&pipeline->backlog);
    return link != NULL ? LIST_ITEM(link, struct node_request, order.link) : NULL;
}

static bool is_in_flight(const struct node_request *request)
{
    return request->state == REQUEST_PROPOSED || request->state == REQUEST_FORWARDED ||
           request->state == REQUEST_READING || request->state == REQUEST_READY;
}

/* ---- writes in doubt under full order ---- */

static bool awaits_barrier(const struct node_request *request)
{
    return request->order.lane == LANE_FULL_ORDER && buf_size(&request->pipeline->doubts) > 0 &&
           request_is_write(request);
}

static void barrier_done(struct node_request *barrier, struct bytes reply)
{
    struct router *router = barrier->owner;
    struct pipeline *pipeline = barrier->pipeline;
    const bool is_settled = reply_outcome_of(reply) == REPLY_OUTCOME_DONE;
    const bool is_gone = cluster_map_shard(router->ctx->view.map, barrier->group) == NULL;
    heap_free(barrier);
    pipeline->barrier = NULL;
    if (is_settled || is_gone) {
        buf_trim(&pipeline->doubts, sizeof(group_id));
    }
    struct node_request *head = find_tail(router, pipeline, LANE_FULL_ORDER);
    while (head != NULL && head->order.previous != NULL) {
        head = head->order.previous;
    }
    if (is_settled || is_gone) {
        wake_request(router, head);
    } else if (head != NULL && head->state == REQUEST_HELD && awaits_barrier(head)) {
        request_refuse(router, head, "CLUSTERDOWN",
                       "an earlier write of this connection is in doubt and its shard does not "
                       "answer; nothing was done");
    }
}

/* Sends an empty write as a barrier. Once that later entry of the same connection is committed in
 * the shard, a write in doubt has taken effect or never will. */
Q_NOINLINE static void send_barrier(struct router *router, struct pipeline *pipeline)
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

Q_NOINLINE static void note_doubt(const struct node_context *ctx,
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

/* ---- starting ---- */

/* Refuses a request of a halted pipeline. If the halt was for lack of disk space, writes that also
 * lack space get that final answer now. Otherwise each would halt the pipeline again, and cost its
 * client a round trip. */
Q_NOINLINE static void refuse_halted(struct router *router, struct node_request *request)
{
    const struct pipeline *pipeline = request->pipeline;
    if (pipeline->halt_cause != REPLY_OUTCOME_NO_SPACE ||
        admission_expects_space(router, request)) {
        request_refuse(router, request, pipeline_halt_prefix(pipeline), PIPELINE_HALTED_TEXT);
    }
}

static bool is_leaderless(const struct node_context *ctx, const struct node_request *request)
{
    return (request->order.lane & LANE_KEY_BIT) != 0 ||
           (request->order.lane == LANE_FULL_ORDER &&
            keyspace_is_leaderless(ctx, request->request.keyspace));
}

/* Whether the request might follow its predecessor now. lanes_may_send decides. */
static bool may_follow(const struct router *router, const struct node_request *request)
{
    const struct node_request *previous = lanes_predecessor(request);
    const bool passes_reads = previous != request->order.previous;
    if (previous != NULL &&
        (!is_in_flight(previous) || previous->order.is_stale || previous->group != request->group ||
         request_is_write(previous) != request_is_write(request))) {
        return false;
    }
    return !is_leaderless(router->ctx, request) && !awaits_barrier(request) &&
           (!passes_reads || attached_reads_fit(router, request));
}

/* The request must wait while this connection's published messages are being sent to subscribers,
 * because messages from another shard could overtake them. */
static bool awaits_announcement(const struct node_request *request)
{
    const struct pipeline *pipeline = request->pipeline;
    return pipeline->announcing_count > 0 && request->group != pipeline->announcing_group &&
           request->order.lane == pipeline->first_lane;
}

/* Returns false after holding or refusing the request. */
static bool may_start(struct router *router, struct node_request *request, bool can_follow)
{
    const bool is_head = request->order.previous == NULL;
    if (request->pipeline->is_halted) {
        refuse_halted(router, request);
        return false;
    }
    if (is_head ? !awaits_barrier(request) && !awaits_announcement(request)
                : can_follow && may_follow(router, request)) {
        return true;
    }
    request_move(request, REQUEST_HELD);
    if (is_head && awaits_barrier(request)) {
        send_barrier(router, request->pipeline);
    }
    return false;
}

/* HTTP clients bring a causal token of their own with each request, so the pipeline adds its
 * earlier writes: a causal read of a Raft shard waits for them, and a leaderless write is stamped
 * above them on whichever replica takes it. */
static void update_token(struct router *router, struct node_request *request, bool was_held)
{
    struct token *token = request->token;
    const struct token *written = request->pipeline->raft_writes;
    if (token == NULL) {
        return;
    }
    if (!is_leaderless(router->ctx, request)) {
        const hlc_time time = written != NULL ? token_raft_time(written, request->group) : 0;
        if (time != 0 && !request_is_write(request)) {
            token_need(token, request->group, (struct dot){time, ORIGIN_RAFT});
        }
        return;
    }
    const hlc_time newest = request->pipeline->newest_write;
    const bool is_behind = request_is_write(request) && token->seen < newest;
    if (is_behind) {
        token->seen = newest;
    }
    if (is_behind || was_held) {
        request_encode_token(router, request);
    }
}

/* Returns whether the request may make its first attempt now. */
static bool release_held(struct router *router, struct node_request *request)
{
    request_unlink_state(router, request);
    (void)lanes_extend_deadline(router, request);
    if (!may_start(router, request, true)) {
        return false;
    }
    update_token(router, request, true);
    return true;
}

/* Returns the group of a held request, updated if keys have moved. Without the update, each request
 * would learn by itself that its key has moved, one at a time. */
static group_id group_of_held(const struct router *router, struct node_request *request)
{
    if (request->pipeline->has_moved_keys) {
        request_update_group(router, request);
    }
    return request->group;
}

/* Wakes as many held requests behind the head of a lane as can follow it. Any start may end
 * the request at once and call its owner back, so the walk goes through the ready list: a request
 * that is cancelled meanwhile leaves that list. */
static void wake_followers(struct router *router, struct node_request *head)
{
    struct pipeline *pipeline = head->pipeline;
    const uint32_t window = is_leaderless(router->ctx, head) ? 0 : pipeline->window;
    pipeline->window = pipeline->window < WINDOW_MAX ? pipeline->window * 2 : WINDOW_MAX;
    const group_id group = group_of_held(router, head);
    struct node_request *next = head->order.next;
    for (uint32_t i = 0; i < window && next != NULL && next->state == REQUEST_HELD &&
                         group_of_held(router, next) == group;
         i++) {
        wake_request(router, next);
        next = next->order.next;
    }
}

/* Moves what the lanes can take out of the backlog. */
static void start_backlog(struct router *router, struct pipeline *pipeline)
{
    struct node_request *request = backlog_first(pipeline);
    while (request != NULL && try_queue(router, request)) {
        if (request->order.previous == NULL) {
            wake_request(router, request);
        }
        request = backlog_first(pipeline);
    }
}

/* ---- for the request path ---- */

void lanes_init(struct router *router)
{
    router->lanes.tails.buckets_min = REQUEST_BUCKETS_MIN;
    list_init(&router->lanes.ready);
}

void lanes_deinit(struct router *router)
{
    hash_table_deinit(&router->lanes.tails);
}

struct node_request *lanes_next_start(struct router *router)
{
    struct list *ready = &router->lanes.ready;
    while (!list_is_empty(ready) && router->ctx->failure == Q_OK &&
           !router_has_read_enough(router)) {
        struct node_request *request = request_at(ready->next);
        list_remove(&request->link);
        if (request->order.is_in_backlog) {
            start_backlog(router, request->pipeline);
            continue;
        }
        if (request->order.previous == NULL) {
            wake_followers(router, request);
        }
        if (release_held(router, request)) {
            return request;
        }
    }
    return NULL;
}

void router_resume_pipeline(struct router *router, struct pipeline *pipeline)
{
    struct node_request *head = pipeline->first_lane_tail;
    while (head != NULL && head->order.previous != NULL) {
        head = head->order.previous;
    }
    wake_request(router, head);
}

bool lanes_have_work(const struct router *router)
{
    return !list_is_empty(&router->lanes.ready) || !list_is_empty(&router->routing);
}

bool lanes_enter(struct router *router, struct node_request *request)
{
    struct pipeline *pipeline = request->pipeline;
    if (pipeline == NULL) {
        return true;
    }
    if (pipeline->id == 0) {
        pipeline->id = ++router->lanes.last_pipeline_id;
        pipeline->window = WINDOW_MAX;
        list_init(&pipeline->backlog);
    }
    if (request->order.is_exempt ||
        op_has(request->request.op, COMMAND_OF_SHARD | COMMAND_UNORDERED)) {
        return true;
    }
    request->order = (struct pipeline_place){0};
    if (!list_is_empty(&pipeline->backlog) || !try_queue(router, request)) {
        request_move(request, REQUEST_HELD);
        request->order.is_in_backlog = true;
        list_append(&pipeline->backlog, &request->order.link);
        return false;
    }
    if (!may_start(router, request, true)) {
        return false;
    }
    update_token(router, request, false);
    return true;
}

void lanes_leave(struct router *router, struct node_request *request)
{
    struct pipeline *pipeline = request->pipeline;
    struct pipeline_place *place = &request->order;
    if (!place->is_queued && !place->is_in_backlog) {
        return;
    }
    if (place->is_in_backlog) {
        list_remove(&place->link);
    } else if (place->next == NULL) {
        replace_tail(router, pipeline, place->lane, request, place->previous);
    }
    if (place->previous != NULL) {
        place->previous->order.next = place->next;
    }
    if (place->next != NULL) {
        place->next->order.previous = place->previous;
    }
    if (place->previous == NULL) {
        wake_request(router, place->next);
    }
    pipeline->queued_count -= place->is_queued ? 1 : 0;
    if (pipeline->queued_count == 0) {
        wake_request(router, backlog_first(pipeline));
    }
    *place = (struct pipeline_place){0};
}

Q_NOINLINE bool lanes_take_back(struct router *router, struct node_request *request)
{
    struct pipeline_place *place = &request->order;
    if (!place->is_queued) {
        return false;
    }
    lanes_release_reads(router, request);
    for (struct node_request *next = place->next;
         next != NULL && next->state != REQUEST_HELD && !next->order.is_stale;
         next = next->order.next) {
        next->order.is_stale = true;
        request->pipeline->window = 1;
    }
    if (place->previous != NULL) {
        request->pipeline->window = 1;
    }
    place->is_stale = false;
    place->is_chainable = false;
    return !may_start(router, request, false);
}

const struct node_request *lanes_predecessor(const struct node_request *request)
{
    const struct node_request *previous = request->order.previous;
    if (previous == NULL || !request_is_write(request)) {
        return previous;
    }
    while (previous != NULL && previous->group == request->group &&
           attached_reads_accept(previous)) {
        previous = previous->order.previous;
    }
    /* Also skip reads that are attached to writes which have been answered. */
    while (previous != NULL && previous->group == request->group && previous->order.carrier != 0) {
        previous = previous->order.previous;
    }
    return previous;
}

void lanes_release_reads(struct router *router, const struct node_request *write)
{
    struct node_request *first = attached_reads_release(router, write);
    if (first != NULL && first->order.previous == NULL) {
        wake_request(router, first);
    }
}

bool lanes_may_send(const struct node_request *request, node_id to, raft_term term)
{
    const struct node_request *previous = lanes_predecessor(request);
    if (previous == NULL) {
        return true;
    }
    const bool is_forwarded = previous->state == REQUEST_FORWARDED;
    if (is_forwarded ? previous->forwarded_to != to : to != NODE_NONE) {
        return false;
    }
    return !request_is_write(request) ||
           (previous->order.is_chainable && previous->order.term == term);
}

Q_NOINLINE static void note_write(struct pipeline *pipeline, const struct node_request *request)
{
    struct dot version = request->version;
    if (version.hlc == 0 && request->may_skip_log && request->token != NULL) {
        /* Later reads must see what an unlogged write has seen. */
        version = (struct dot){token_raft_time(request->token, request->group), ORIGIN_RAFT};
    }
    if (version.hlc == 0) {
        return;
    }
    if (version.origin != ORIGIN_RAFT) {
        pipeline->newest_write =
            version.hlc > pipeline->newest_write ? version.hlc : pipeline->newest_write;
        return;
    }
    if (pipeline->raft_writes == NULL) {
        pipeline->raft_writes = heap_alloc(sizeof *pipeline->raft_writes);
    }
    token_need(pipeline->raft_writes, request->group, version);
}

Q_NOINLINE static void note_error(const struct node_context *ctx,
                                  const struct node_request *request,
                                  enum reply_outcome outcome)
{
    /* The error of a write that has run, such as WRONGTYPE, is stored under its request id. */
    if (outcome != REPLY_OUTCOME_FAILED || request->refused) {
        pipeline_note_outcome(request->pipeline, outcome);
    }
    if (outcome == REPLY_OUTCOME_IN_DOUBT) {
        note_doubt(ctx, request);
    }
}

static void note_outcome(struct node_context *ctx,
                         const struct node_request *request,
                         enum reply_outcome outcome)
{
    struct pipeline *pipeline = request->pipeline;
    const struct node_request *next = request->order.next;
    if (outcome != REPLY_OUTCOME_DONE) {
        note_error(ctx, request, outcome);
    }
    if (reply_outcome_is_transient(outcome)) {
        return;
    }
    if (request->state == REQUEST_TRANSACTING || (next != NULL && next->state == REQUEST_HELD)) {
        pipeline->progress_ms = ctx->now_ms;
    }
    if (pipeline->keeps_writes && request_is_write(request)) {
        note_write(pipeline, request);
    }
}

bool lanes_accept_reply(struct router *router,
                        struct node_request *request,
                        enum reply_outcome outcome)
{
    struct pipeline *pipeline = request->pipeline;
    const struct pipeline_place *place = &request->order;
    if (pipeline == NULL || request == pipeline->barrier) {
        return true;
    }
    const bool is_early =
        place->previous != NULL || place->is_stale || (place->is_queued && pipeline->is_halted);
    if (is_early && !request_is_write(request) && !request->refused && place->carrier == 0 &&
        !reply_outcome_is_transient(outcome)) {
        request_unlink_state(router, request);
        if (!lanes_take_back(router, request)) {
            request_move(request, REQUEST_HELD);
            wake_request(router, request);
        }
        return false;
    }
    note_outcome(router->ctx, request, outcome);
    return true;
}

void lanes_end_transaction(struct router *router,
                           struct node_request *request,
                           enum reply_outcome outcome)
{
    if (request->pipeline != NULL) {
        note_outcome(router->ctx, request, outcome);
    }
    request_move(request, REQUEST_DONE);
    lanes_leave(router, request);
}

struct node_request *lanes_successor(const struct node_request *request)
{
    struct pipeline *pipeline = request->pipeline;
    const struct pipeline_place *place = &request->order;
    struct node_request *next = place->next;
    if (place->is_in_backlog && place->link.next != &pipeline->backlog) {
        next = LIST_ITEM(place->link.next, struct node_request, order.link);
    } else if (place->is_queued && next == NULL && pipeline->only_lane == place->lane) {
        next = backlog_first(pipeline);
    }
    const bool is_free = next != NULL && next->state == REQUEST_HELD && next->order.carrier == 0;
    return is_free && !pipeline->is_halted && buf_size(&pipeline->doubts) == 0 ? next : NULL;
}

void lanes_hold_again(struct router *router, struct node_request *request)
{
    struct pipeline *pipeline = request->pipeline;
    request_leave_transaction(router, request);
    if (request->order.is_queued
            ? request->order.previous == NULL
            : pipeline->queued_count == 0 && backlog_first(pipeline) == request) {
        wake_request(router, request); /* The requests before it were cancelled. */
    }
}

bool lanes_extend_deadline(struct router *router, struct node_request *request)
{
    const uint64_t deadline_ms =
        request->pipeline->progress_ms + router->ctx->options.request_timeout_ms;
    if (request->timeout_ms > 0 || deadline_ms <= request->deadline_ms) {
        return false;
    }
    request_set_deadline(router, request, deadline_ms);
    return true;
}
