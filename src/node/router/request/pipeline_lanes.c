/* The queues of a pipeline: chooses a request's lane, and keeps each lane and the backlog in
 * order. */
#include "base/hash.h"
#include "base/inline.h"
#include "db/pubsub/logged_messages.h"
#include "db/script/evaluate.h"
#include "db/transaction.h"
#include "node/context/context.h"
#include "node/router/request/pipeline_private.h"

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

/* Whether the request has a leaderless level that promises no causality. */
static bool is_at_level_one(const struct request *asked, const struct cluster_keyspace *keyspace)
{
    return keyspace->engine == CLUSTER_ENGINE_LEADERLESS && keyspace->order != CLUSTER_ORDER_FULL &&
           (asked->level == LEVEL_DEFAULT
                ? keyspace->level == CLUSTER_LEVEL_ONE
                : asked->level == LEVEL_ONE || asked->level == LEVEL_LOCAL);
}

/* With order per shard, the request's group is its lane, unless keys may have moved since the group
 * was chosen. */
static uint64_t lane_of(const struct router *router,
                        const struct node_request *request,
                        const struct cluster_keyspace *keyspace)
{
    if (keyspace == NULL) {
        return request->group; /* The request will be refused. */
    }
    if (pipeline_spans_shards(request->pipeline, keyspace) &&
        !is_at_level_one(&request->request, keyspace)) {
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
    return keyspace_crosses_shards(keyspace) && keyspace_has_several_shards(keyspace) &&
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

bool lanes_try_queue(struct router *router, struct node_request *request)
{
    struct pipeline *pipeline = request->pipeline;
    const struct cluster_keyspace *keyspace = node_keyspace(router->ctx, request->request.keyspace);
    const uint64_t lane = lane_of(router, request, keyspace);
    const bool keeps_one_lane =
        lane == LANE_FULL_ORDER ||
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
    request->order = (struct pipeline_place){
        .previous = tail, .lane = lane, .ticket = request->order.ticket, .is_queued = true};
    replace_tail(router, pipeline, lane, tail, request);
    pipeline->queued_count++;
    return true;
}

void lanes_wake(struct router *router, struct node_request *request)
{
    if (request != NULL && (request->state == REQUEST_HELD || request->state == REQUEST_ANSWERED) &&
        list_is_empty(&request->link)) {
        list_append(&router->lanes.ready, &request->link);
    }
}

struct node_request *lanes_backlog_first(struct pipeline *pipeline)
{
    struct list *link = list_first(&pipeline->backlog);
    return link != NULL ? LIST_ITEM(link, struct node_request, order.link) : NULL;
}

void lanes_init(struct router *router)
{
    router->lanes.tails.buckets_min = REQUEST_BUCKETS_MIN;
    list_init(&router->lanes.ready);
}

void lanes_deinit(struct router *router)
{
    hash_table_deinit(&router->lanes.tails);
}

struct node_request *lanes_head(const struct router *router,
                                const struct pipeline *pipeline,
                                uint64_t lane)
{
    struct node_request *head = find_tail(router, pipeline, lane);
    while (head != NULL && head->order.previous != NULL) {
        head = head->order.previous;
    }
    return head;
}

void router_resume_pipeline(struct router *router, struct pipeline *pipeline)
{
    lanes_wake(router, lanes_head(router, pipeline, pipeline->first_lane));
}

bool requests_have_work(const struct router *router)
{
    return !list_is_empty(&router->lanes.ready) || !list_is_empty(&router->routing);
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
        lanes_wake(router, place->next);
    }
    pipeline->queued_count -= place->is_queued ? 1 : 0;
    if (pipeline->queued_count == 0) {
        lanes_wake(router, lanes_backlog_first(pipeline));
    }
    *place = (struct pipeline_place){0};
}
