#include "node/request/resolver.h"

#include "base/check.h"
#include "base/mark.h"
#include "base/os/heap.h"
#include "db/reply.h"
#include "node/context/context.h"
#include "node/context/payload.h"
#include "node/peer/peers.h"
#include "node/replica/groups.h"
#include "node/request/private.h"

#include <stdlib.h>

#define QUESTION_SIZE 16
/* Writes in one OP_RESOLVE. */
#define QUESTIONS_MAX 4096
/* After an OP_RESOLVE that did not resolve everything. */
#define PAUSE_MS 20
/* An OP_RESOLVE gets one election time, and twice as long after each failure: the node that it
 * went to may be dead, or slow. */
#define DOUBLINGS_MAX 2

/* The writes of one shard that are in doubt. */
struct inquiry {
    struct list link;
    struct node *node;
    struct list waiting; /* Not asked about yet. */
    struct list asked;   /* In the OP_RESOLVE under way, by sequence. */
    struct buf questions;
    struct node_request resolve;
    struct token token;
    uint64_t again_ms;
    group_id group;
    uint32_t failures;
    bool is_asking;
};

static struct node_request *request_at(struct list *link)
{
    return LIST_ITEM(link, struct node_request, link);
}

uint64_t resolver_process(const struct node *node)
{
    return (uint64_t)node->self << 32 | (uint32_t)node->identity.incarnation;
}

/* ---- before a write is in doubt ---- */

struct request_origin resolver_origin(const struct node *node, const struct node_request *request)
{
    if (request_is_remote(request)) {
        return request->request.origin;
    }
    /* Only a pipeline's writes are bound to a term. One with an id is simply repeated. */
    const bool can_resolve = request->pipeline != NULL && request != request->pipeline->barrier &&
                             request_is_write(request) && request->request.request_id.size == 0 &&
                             node_has_version(node, CLUSTER_VERSION_2) &&
                             node->view.map->node_count > 1 &&
                             !group_is_leaderless(node, request->group);
    return can_resolve ? (struct request_origin){resolver_process(node), request->id}
                       : (struct request_origin){0};
}

bool resolver_covers(const struct node_request *request)
{
    return request->request.origin.process != 0 && !request_is_remote(request);
}

void resolver_note_attempt(struct node *node, struct node_request *request)
{
    const struct route *route = node_route(node, request->group);
    const hlc_time here = route->replica != NULL ? route->replica->machine.meta.shard_time : 0;
    request->attempt = (struct request_attempt){
        .sent_ms = node->now_ms,
        .after = here > route->committed_time ? here : route->committed_time};
}

void resolver_note_committed(struct node *node, group_id group, hlc_time time)
{
    struct route *route = node_route(node, group);
    route->committed_time = time > route->committed_time ? time : route->committed_time;
    route->committed_at_ms = node->now_ms;
}

bool resolver_lacks_recent_commit(const struct node *node, group_id group)
{
    const struct route *route = node_route(node, group);
    return route->replica == NULL &&
           node->now_ms > route->committed_at_ms + node->options.election_max_ms;
}

/* ---- asking ---- */

static struct inquiry *find_inquiry(const struct node *node, group_id group)
{
    struct list *all = &node->requests->inquiries;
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

void resolver_begin(struct node *node, struct node_request *request)
{
    Q_CHECK(resolver_covers(request));
    if (request->state == REQUEST_RESOLVING) {
        return;
    }
    if (request->state == REQUEST_FORWARDED && request->order.term == 0) {
        request_retry(node, request); /* No leader takes a write that names no term. */
        return;
    }
    struct inquiry *inquiry = find_inquiry(node, request->group);
    if (inquiry == NULL) {
        inquiry = heap_alloc(sizeof *inquiry);
        inquiry->node = node;
        inquiry->group = request->group;
        list_init(&inquiry->waiting);
        list_init(&inquiry->asked);
        list_append(&node->requests->inquiries, &inquiry->link);
    }
    request->state = REQUEST_RESOLVING;
    request->order.is_chainable = false;
    move_to(&inquiry->waiting, request);
}

/* The leader cannot tell, but the replica here may have a longer memory. False: it has to apply
 * more entries first. */
static bool look_here(struct node *node,
                      struct node_request *request,
                      struct outcome_lookup *outcome)
{
    const struct replica *replica = node_replica(node, request->group);
    if (replica == NULL || replica->fence.is_up || snapshot_is_installing(replica)) {
        return true;
    }
    outcome->after = request->attempt.after;
    outcomes_find(replica, resolver_process(node), outcome, 1);
    return outcome->kind != OUTCOME_ABSENT ||
           replica->machine.meta.shard_time >= request->attempt.resolved;
}

static void take_outcome(struct inquiry *inquiry,
                         struct node_request *request,
                         struct outcome_lookup outcome)
{
    struct node *node = inquiry->node;
    if (request->attempt.resolved == 0) {
        request->attempt.resolved = inquiry->resolve.version.hlc;
    }
    if (outcome.kind == OUTCOME_FORGOTTEN && !look_here(node, request, &outcome)) {
        inquiry->again_ms = node->now_ms + PAUSE_MS;
        move_to(&inquiry->waiting, request);
        return;
    }
    switch (outcome.kind) {
    case OUTCOME_FORGOTTEN: request_say_unknown(node, request); return;
    case OUTCOME_ABSENT:
        Q_MARK(RESOLVED_ABSENT);
        request_retry(node, request);
        return;
    case OUTCOME_APPLIED:
        Q_MARK(RESOLVED_APPLIED);
        request->version = (struct dot){outcome.version, ORIGIN_RAFT};
        if (request->token != NULL) {
            token_merge(request->token, &inquiry->token);
        }
        request_finish(node, request, outcome.reply);
        return;
    }
}

static bool read_outcome(struct reader *r, struct outcome_lookup *outcome)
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
    struct outcome_lookup outcome = {0};
    while (is_answer && !list_is_empty(&inquiry->asked) && read_outcome(&r, &outcome)) {
        outcome.sequence = read_u64(&questions);
        (void)read_u64(&questions);
        /* Some have been answered or cancelled meanwhile. */
        struct node_request *request = request_at(inquiry->asked.next);
        if (request->request.origin.sequence == outcome.sequence) {
            take_outcome(inquiry, request, outcome);
        }
    }
    inquiry->failures = is_answer ? 0 : inquiry->failures + 1;
    while (!list_is_empty(&inquiry->asked)) {
        inquiry->again_ms = inquiry->node->now_ms + PAUSE_MS;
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

static void ask(struct inquiry *inquiry)
{
    struct node *node = inquiry->node;
    struct node_request **batch = heap_alloc_raw(QUESTIONS_MAX * sizeof(struct node_request *));
    size_t count = 0;
    for (struct list *link = inquiry->waiting.next;
         link != &inquiry->waiting && count < QUESTIONS_MAX; link = link->next) {
        batch[count++] = request_at(link);
    }
    qsort(batch, count, sizeof(struct node_request *), compare_sequences);
    buf_clear(&inquiry->questions);
    for (size_t i = 0; i < count; i++) {
        move_to(&inquiry->asked, batch[i]);
        buf_append_uint(&inquiry->questions, batch[i]->request.origin.sequence, 8);
        buf_append_uint(&inquiry->questions, batch[i]->attempt.after, 8);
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
                    .a = (int64_t)resolver_process(node),
                    .args = &questions,
                    .arg_count = 1},
        .timeout_ms = node->options.election_max_ms << doublings,
        .done = on_outcomes,
        .owner = inquiry,
        .token = &inquiry->token,
        .is_part = true,
    };
    inquiry->is_asking = true;
    request_submit(node, &inquiry->resolve, inquiry->group);
}

static void inquiry_free(struct inquiry *inquiry)
{
    Q_CHECK(list_is_empty(&inquiry->waiting) && list_is_empty(&inquiry->asked));
    if (inquiry->is_asking) {
        node_cancel(inquiry->node, &inquiry->resolve);
    }
    list_remove(&inquiry->link);
    buf_deinit(&inquiry->questions);
    heap_free(inquiry);
}

void resolver_group_gone(struct node *node, group_id group)
{
    struct inquiry *inquiry = find_inquiry(node, group);
    if (inquiry == NULL) {
        return;
    }
    while (!list_is_empty(&inquiry->asked)) {
        request_say_unknown(node, request_at(inquiry->asked.next));
    }
    while (!list_is_empty(&inquiry->waiting)) {
        request_say_unknown(node, request_at(inquiry->waiting.next));
    }
    inquiry_free(inquiry);
}

void resolver_turn(struct node *node)
{
    struct list *all = &node->requests->inquiries;
    for (struct list *link = all->next; link != all;) {
        struct inquiry *inquiry = LIST_ITEM(link, struct inquiry, link);
        link = link->next;
        if (list_is_empty(&inquiry->waiting) && list_is_empty(&inquiry->asked)) {
            inquiry_free(inquiry);
        } else if (!inquiry->is_asking && node->now_ms >= inquiry->again_ms) {
            ask(inquiry);
        }
    }
}

uint64_t resolver_deadline(const struct node *node)
{
    uint64_t at_ms = UINT64_MAX;
    const struct list *all = &node->requests->inquiries;
    for (struct list *link = all->next; link != all; link = link->next) {
        const struct inquiry *inquiry = LIST_ITEM(link, struct inquiry, link);
        if (!inquiry->is_asking && inquiry->again_ms < at_ms) {
            at_ms = inquiry->again_ms;
        }
    }
    return at_ms > node->now_ms ? at_ms : node->now_ms;
}

void resolver_deinit(struct node *node)
{
    while (!list_is_empty(&node->requests->inquiries)) {
        inquiry_free(LIST_ITEM(node->requests->inquiries.next, struct inquiry, link));
    }
}

/* ---- answering ---- */

void resolver_answer(struct replica *replica, struct node_request *request)
{
    struct node *node = replica->node;
    struct request resolve;
    const int err = request_decode(payload_bytes(request->payload), &resolve, node->args);
    Q_CHECK(err == Q_OK);
    struct reader r = reader_of(resolve.args[0]);
    const size_t asked = resolve.args[0].size / QUESTION_SIZE;
    const size_t count = asked < QUESTIONS_MAX ? asked : QUESTIONS_MAX;
    struct outcome_lookup *outcomes = heap_alloc((count + 1) * sizeof *outcomes);
    for (size_t i = 0; i < count; i++) {
        outcomes[i].sequence = read_u64(&r);
        outcomes[i].after = read_u64(&r);
    }
    outcomes_find(replica, (uint64_t)resolve.a, outcomes, count);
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
    request_finish(node, request, buf_bytes(&reply));
    buf_deinit(&reply);
}
