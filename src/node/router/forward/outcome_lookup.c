#include "node/router/forward/outcome_lookup.h"

#include "base/check.h"
#include "base/mark.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "db/reply.h"
#include "node/context/context.h"
#include "node/context/payload.h"
#include "node/groups/groups.h"
#include "node/links/peers.h"
#include "node/router/forward/forwarding.h"
#include "node/router/forward/outcome_message.h"
#include "node/router/request/origin.h"
#include "node/router/request/router_state.h"

#include <stdlib.h>

#define QUESTION_SIZE 16
/* The delay after an OP_RESOLVE that left writes unresolved. */
#define PAUSE_MS 20
/* The interval between queries to the replicas. */
#define RECALL_EVERY_MS 50
/* An OP_RESOLVE gets one election timeout, and twice as long after each failure: the node that it
 * went to may be dead, or slow. */
#define DOUBLINGS_MAX 2

/* The writes of one shard that are in doubt. */
struct inquiry {
    struct list link;
    struct router *router;
    struct list waiting;   /* Not asked about yet. */
    struct list asked;     /* In the OP_RESOLVE under way; sorted by sequence. */
    struct list recalling; /* No leader can tell: the replicas are asked. */
    struct buf questions;
    struct node_request resolve;
    struct token token;
    uint64_t again_ms;
    uint64_t recall_at_ms;
    group_id group;
    uint32_t failures;
    bool is_asking;
};

/* ---- before a write is in doubt ---- */

void outcome_lookup_note_attempt(const struct router *router,
                                 const struct route *route,
                                 struct node_request *request)
{
    request->of_read = (struct read_attempt){0};
    request->of_forward = (struct forward_attempt){.sent_ms = router->ctx->now_ms,
                                                   .hops = request->of_forward.hops,
                                                   .after = route_committed_time(route)};
}

void outcome_lookup_note_committed(struct router *router, group_id group, hlc_time time)
{
    struct route *route = groups_route(router->groups, group);
    route->router->committed_time =
        time > route->router->committed_time ? time : route->router->committed_time;
    route->router->committed_at_ms = router->ctx->now_ms;
    route->router->committed_map_version = router->ctx->view.map->version;
}

bool outcome_lookup_lacks_recent_commit(const struct router *router, group_id group)
{
    const struct route *route = groups_route(router->groups, group);
    if (route_knows_leader(route)) {
        return false;
    }
    /* The reply cache of a replica that a move has added begins at its snapshot. */
    const struct cluster_shard *shard = cluster_map_shard(router->ctx->view.map, group);
    return (shard != NULL && shard->changed > route->router->committed_map_version) ||
           router->ctx->now_ms >
               route->router->committed_at_ms + router->ctx->options.election_max_ms;
}

/* ---- asking ---- */

static struct inquiry *find_inquiry(const struct router *router, group_id group)
{
    const struct list *all = &router->forwarding->inquiries;
    for (struct list *link = all->next; link != all; link = link->next) {
        struct inquiry *inquiry = LIST_ITEM(link, struct inquiry, link);
        if (inquiry->group == group) {
            return inquiry;
        }
    }
    return NULL;
}

static void move_to(struct list *list, struct node_request *request)
{
    list_remove(&request->link);
    list_append(list, &request->link);
}

static bool is_empty(const struct inquiry *inquiry)
{
    return list_is_empty(&inquiry->waiting) && list_is_empty(&inquiry->asked) &&
           list_is_empty(&inquiry->recalling);
}

/* Only the former replicas of a shard that is gone can tell the outcome. If the keyspace was
 * dropped, they are not asked. */
static void recall_from_gone(struct inquiry *inquiry, struct node_request *request)
{
    if (node_keyspace(inquiry->router->ctx, request->request.keyspace) == NULL) {
        request_finish_unknown(inquiry->router, request);
        return;
    }
    request->of_forward.resolved = OUTCOME_SHARD_GONE;
    move_to(&inquiry->recalling, request);
}

void outcome_lookup_begin(struct router *router, struct node_request *request)
{
    Q_CHECK(request_has_origin(request));
    if (request->state == REQUEST_RESOLVING) {
        return;
    }
    if (request->state == REQUEST_FORWARDED && request->order.term == 0) {
        request_retry(router, request); /* No leader takes a write that names no term. */
        return;
    }
    struct inquiry *inquiry = find_inquiry(router, request->group);
    if (inquiry == NULL) {
        inquiry = heap_alloc(sizeof *inquiry);
        inquiry->router = router;
        inquiry->group = request->group;
        list_init(&inquiry->waiting);
        list_init(&inquiry->asked);
        list_init(&inquiry->recalling);
        list_append(&router->forwarding->inquiries, &inquiry->link);
    }
    request_move(request, REQUEST_RESOLVING);
    request->order.is_chainable = false;
    if (groups_route(router->groups, request->group)->is_gone) {
        recall_from_gone(inquiry, request);
    } else {
        move_to(&inquiry->waiting, request);
    }
}

bool outcome_lookup_extend(struct router *router, struct node_request *request)
{
    if (request->of_forward.is_last_wait || request_await_outcome(router, request) == 0) {
        return false;
    }
    request->of_forward.is_last_wait = request->of_forward.resolved != 0;
    if (request->state == REQUEST_FORWARDED) {
        request_handle_unknown(router, request); /* The leader's own deadline has passed. */
    }
    return true;
}

static void take_outcome(struct inquiry *inquiry,
                         struct node_request *request,
                         struct reply_lookup outcome)
{
    struct router *router = inquiry->router;
    switch (outcome.kind) {
    case OUTCOME_FORGOTTEN: move_to(&inquiry->recalling, request); return;
    case OUTCOME_ABSENT:
        Q_MARK(RESOLVED_ABSENT);
        request_retry(router, request);
        return;
    case OUTCOME_APPLIED:
        Q_MARK(RESOLVED_APPLIED);
        request->version = (struct dot){outcome.version, ORIGIN_RAFT};
        if (request->token != NULL) {
            token_merge(request->token, &inquiry->token);
            token_need(request->token, request->group, request->version);
        }
        request_finish(router, request, outcome.reply);
        return;
    }
}

static bool read_outcome(struct reader *r, struct reply_lookup *outcome)
{
    struct reply_item item = {0};
    if (!reply_read(r, &item)) {
        return false;
    }
    if (item.kind != REPLY_ARRAY) {
        outcome->kind = item.kind == REPLY_INTEGER ? OUTCOME_ABSENT : OUTCOME_FORGOTTEN;
        return true;
    }
    struct reply_item reply = {0};
    const bool is_whole = reply_read(r, &item) && reply_read(r, &reply) && reply.bytes.size > 0;
    outcome->kind = OUTCOME_APPLIED;
    outcome->version = (hlc_time)item.integer;
    outcome->reply = reply.bytes;
    return is_whole;
}

static void on_outcomes(struct node_request *resolve, struct bytes reply)
{
    struct inquiry *inquiry = resolve->owner;
    struct reader questions = reader_of(buf_bytes(&inquiry->questions));
    struct reader r = reader_of(reply);
    struct reply_item head = {0};
    const bool is_answer = reply_read(&r, &head) && head.kind == REPLY_ARRAY &&
                           resolve->group == inquiry->group && resolve->version.hlc != 0;
    struct reply_lookup outcome = {0};
    while (is_answer && !list_is_empty(&inquiry->asked) && read_outcome(&r, &outcome)) {
        outcome.sequence = read_u64(&questions);
        (void)read_u64(&questions);
        /* Some writes have been answered or cancelled meanwhile. */
        struct node_request *request = request_at(inquiry->asked.next);
        if (request->request.origin.sequence == outcome.sequence) {
            request->of_forward.resolved = resolve->version.hlc;
            take_outcome(inquiry, request, outcome);
        }
    }
    inquiry->failures = is_answer ? 0 : inquiry->failures + 1;
    while (!list_is_empty(&inquiry->asked)) {
        inquiry->again_ms = inquiry->router->ctx->now_ms + PAUSE_MS;
        move_to(&inquiry->waiting, request_at(inquiry->asked.next));
    }
    inquiry->is_asking = false;
}

static int compare_sequences(const void *left, const void *right)
{
    const uint64_t a = (*(struct node_request *const *)left)->request.origin.sequence;
    const uint64_t b = (*(struct node_request *const *)right)->request.origin.sequence;
    return (a > b) - (a < b);
}

/* Returns the first OUTCOME_ROWS_MAX writes of the list, sorted by sequence. The caller frees the
 * array. */
static struct node_request **sorted_batch(struct list *writes, size_t *out_count)
{
    struct node_request **batch = heap_alloc_raw(OUTCOME_ROWS_MAX * sizeof(struct node_request *));
    size_t count = 0;
    for (struct list *link = writes->next; link != writes && count < OUTCOME_ROWS_MAX;
         link = link->next) {
        batch[count++] = request_at(link);
    }
    qsort(batch, count, sizeof(struct node_request *), compare_sequences);
    *out_count = count;
    return batch;
}

static void ask_leader(struct inquiry *inquiry)
{
    struct router *router = inquiry->router;
    size_t count = 0;
    struct node_request **batch = sorted_batch(&inquiry->waiting, &count);
    buf_clear(&inquiry->questions);
    for (size_t i = 0; i < count; i++) {
        move_to(&inquiry->asked, batch[i]);
        buf_append_uint(&inquiry->questions, batch[i]->request.origin.sequence, 8);
        buf_append_uint(&inquiry->questions, batch[i]->of_forward.after, 8);
    }
    const keyspace_id keyspace = batch[0]->request.keyspace;
    heap_free(batch);
    const struct bytes questions = buf_bytes(&inquiry->questions);
    const uint32_t doublings =
        inquiry->failures < DOUBLINGS_MAX ? inquiry->failures : DOUBLINGS_MAX;
    inquiry->token = (struct token){0};
    inquiry->resolve = (struct node_request){
        .request = {.op = OP_RESOLVE,
                    .keyspace = keyspace,
                    .a = (int64_t)origin_process(router->ctx),
                    .args = &questions,
                    .arg_count = 1},
        .timeout_ms = router->ctx->options.election_max_ms << doublings,
        .done = on_outcomes,
        .owner = inquiry,
        .token = &inquiry->token,
        .is_part = true,
    };
    inquiry->is_asking = true;
    request_submit_queued(router, &inquiry->resolve, inquiry->group);
}

/* ---- asking the replicas ---- */

/* Applies the replicas' answers (`rows`). A row is about one attempt of its write, which `resolved`
 * identifies. If the write is known to be absent only up to another timestamp, the next question
 * starts there, so that a replica whose cache begins there can answer it. */
static void take_recalled(struct inquiry *inquiry, struct reply_lookup *rows, size_t count)
{
    /* Detach the list first: an answered client may cancel its other writes. */
    struct list due;
    list_init(&due);
    while (!list_is_empty(&inquiry->recalling)) {
        move_to(&due, request_at(inquiry->recalling.next));
    }
    while (!list_is_empty(&due)) {
        struct node_request *request = request_at(due.next);
        const struct reply_lookup *row =
            reply_lookup_of(request->request.origin.sequence, rows, count);
        const bool is_told = row != NULL && row->resolved == request->of_forward.resolved &&
                             row->kind != OUTCOME_FORGOTTEN;
        if (row != NULL && row->kind == OUTCOME_ABSENT) {
            request->of_forward.after = max_u64(request->of_forward.after, row->resolved);
        }
        Q_MARK_IF(RESOLVED_BY_REPLICA, is_told);
        take_outcome(inquiry, request,
                     is_told ? *row : (struct reply_lookup){.kind = OUTCOME_FORGOTTEN});
    }
}

static void send_rows(struct router *router, node_id to, const struct outcome_message *message)
{
    struct buf *out = links_send_begin(router->links, to, PEER_OUTCOMES);
    if (out != NULL) {
        outcome_message_write(out, message);
        links_send_end(router->links, to);
    }
}

static void recall_outcomes(struct inquiry *inquiry)
{
    struct router *router = inquiry->router;
    struct outcome_message question = {.group = inquiry->group};
    struct node_request **batch = sorted_batch(&inquiry->recalling, &question.row_count);
    question.rows = heap_alloc_raw(question.row_count * sizeof *question.rows);
    for (size_t i = 0; i < question.row_count; i++) {
        question.rows[i] = (struct reply_lookup){.sequence = batch[i]->request.origin.sequence,
                                                 .after = batch[i]->of_forward.after,
                                                 .resolved = batch[i]->of_forward.resolved};
    }
    heap_free(batch);
    inquiry->recall_at_ms = router->ctx->now_ms + RECALL_EVERY_MS;
    /* Ask all peers: the map does not say who had a replica of a shard that is gone. */
    for (size_t i = 0; i < links_peer_count(router->links); i++) {
        send_rows(router, links_peer_at(router->links, i)->id, &question);
    }
    reply_cache_recall(router->groups, inquiry->group, origin_process(router->ctx), question.rows,
                       question.row_count);
    take_recalled(inquiry, question.rows, question.row_count);
    heap_free(question.rows);
}

static void answer_peer(struct router *router,
                        node_id from,
                        uint64_t incarnation,
                        struct outcome_message message)
{
    reply_cache_recall(router->groups, message.group, origin_process_of(from, incarnation),
                       message.rows, message.row_count);
    message.is_answer = true;
    for (size_t i = 0; i < message.row_count; i++) {
        if (message.rows[i].kind != OUTCOME_FORGOTTEN) {
            send_rows(router, from, &message);
            return;
        }
    }
}

void outcome_lookup_receive(struct router *router,
                            node_id from,
                            const struct peer_header *header,
                            struct reader *r)
{
    struct reply_lookup *rows = heap_alloc_raw(OUTCOME_ROWS_MAX * sizeof *rows);
    struct outcome_message message;
    if (outcome_message_read(r, rows, &message)) {
        struct inquiry *inquiry = find_inquiry(router, message.group);
        if (!message.is_answer) {
            answer_peer(router, from, header->from_incarnation, message);
        } else if (inquiry != NULL && header->to_incarnation == router->ctx->identity.incarnation) {
            take_recalled(inquiry, rows, message.row_count);
        }
    }
    heap_free(rows);
}

/* ---- turns ---- */

static void stop_asking(struct inquiry *inquiry)
{
    if (inquiry->is_asking) {
        inquiry->is_asking = false;
        router_cancel(inquiry->router, &inquiry->resolve);
    }
}

static void inquiry_free(struct inquiry *inquiry)
{
    Q_CHECK(is_empty(inquiry));
    stop_asking(inquiry);
    list_remove(&inquiry->link);
    buf_deinit(&inquiry->questions);
    heap_free(inquiry);
}

bool outcome_lookup_group_gone(struct router *router, group_id group)
{
    struct inquiry *inquiry = find_inquiry(router, group);
    if (inquiry == NULL) {
        return true;
    }
    stop_asking(inquiry);
    while (!list_is_empty(&inquiry->recalling)) {
        move_to(&inquiry->asked, request_at(inquiry->recalling.next));
    }
    while (!list_is_empty(&inquiry->asked)) {
        recall_from_gone(inquiry, request_at(inquiry->asked.next));
    }
    while (!list_is_empty(&inquiry->waiting)) {
        recall_from_gone(inquiry, request_at(inquiry->waiting.next));
    }
    return is_empty(inquiry);
}

static uint64_t ask_at_ms(const struct inquiry *inquiry)
{
    return inquiry->is_asking || list_is_empty(&inquiry->waiting) ? UINT64_MAX : inquiry->again_ms;
}

static uint64_t recall_at_ms(const struct inquiry *inquiry)
{
    return list_is_empty(&inquiry->recalling) ? UINT64_MAX : inquiry->recall_at_ms;
}

void outcome_lookup_turn(struct router *router)
{
    reply_cache_expire(router->groups, router->ctx->now_ms);
    struct list *all = &router->forwarding->inquiries;
    for (struct list *link = all->next; link != all;) {
        struct inquiry *inquiry = LIST_ITEM(link, struct inquiry, link);
        link = link->next;
        if (router->ctx->now_ms >= recall_at_ms(inquiry)) {
            recall_outcomes(inquiry);
        }
        if (is_empty(inquiry)) {
            inquiry_free(inquiry);
        } else if (router->ctx->now_ms >= ask_at_ms(inquiry)) {
            ask_leader(inquiry);
        }
    }
}

uint64_t outcome_lookup_deadline(const struct router *router)
{
    uint64_t at_ms = reply_cache_deadline(router->groups);
    const struct list *all = &router->forwarding->inquiries;
    for (struct list *link = all->next; link != all; link = link->next) {
        const struct inquiry *inquiry = LIST_ITEM(link, struct inquiry, link);
        at_ms = ask_at_ms(inquiry) < at_ms ? ask_at_ms(inquiry) : at_ms;
        at_ms = recall_at_ms(inquiry) < at_ms ? recall_at_ms(inquiry) : at_ms;
    }
    return at_ms > router->ctx->now_ms ? at_ms : router->ctx->now_ms;
}

void outcome_lookup_deinit(struct router *router)
{
    while (!list_is_empty(&router->forwarding->inquiries)) {
        inquiry_free(LIST_ITEM(router->forwarding->inquiries.next, struct inquiry, link));
    }
}

/* ---- answering ---- */

void outcome_lookup_answer(struct router *router,
                           struct replica *replica,
                           struct node_request *request)
{
    const struct bytes questions = request->request.args[0];
    struct reader r = reader_of(questions);
    const size_t asked = questions.size / QUESTION_SIZE;
    const size_t count = asked < OUTCOME_ROWS_MAX ? asked : OUTCOME_ROWS_MAX;
    struct reply_lookup *outcomes = heap_alloc((count + 1) * sizeof *outcomes);
    for (size_t i = 0; i < count; i++) {
        outcomes[i].sequence = read_u64(&r);
        outcomes[i].after = read_u64(&r);
    }
    reply_cache_find(replica, (uint64_t)request->request.a, outcomes, count);
    struct buf reply = {0};
    reply_array(&reply, count);
    for (size_t i = 0; i < count; i++) {
        switch (outcomes[i].kind) {
        case OUTCOME_FORGOTTEN: reply_nil(&reply); break;
        case OUTCOME_ABSENT: reply_integer(&reply, 0); break;
        case OUTCOME_APPLIED:
            reply_array(&reply, 2);
            reply_integer(&reply, (int64_t)outcomes[i].version);
            reply_bulk(&reply, outcomes[i].reply);
            break;
        }
    }
    heap_free(outcomes);
    request_finish(router, request, buf_bytes(&reply));
    buf_deinit(&reply);
}
