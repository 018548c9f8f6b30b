/* The state machine that retries and hedges leaderless requests (retry.h).
 *
 * The attempts of a write are "copies" that share one timestamp, the "stamp", so the write takes
 * effect at most once. A write is "in doubt" if it may or may not have been logged.
 */
#include "node/leaderless/rounds/retry.h"

#include "base/check.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "db/reply.h"
#include "node/context/context.h"
#include "node/groups/groups.h"
#include "node/leaderless/private.h"
#include "node/leaderless/rounds/round_private.h"
#include "node/leaderless/time/clock_driver.h"
#include "node/router/request/request_body.h"
#include "node/router/request/requests.h"

enum phase {
    PHASE_READING,  /* The caller's read. */
    PHASE_FINDING,  /* A read of the key, before a DEL with `deletes_only_existing`. */
    PHASE_QUERYING, /* A query for the write's stamp. */
    PHASE_WRITING,
    PHASE_DONE
};

/* One request to one replica. */
struct attempt {
    struct list link; /* In retry->open, and then in retry->answered. */
    struct retry_state *retry;
    node_id replica; /* NODE_NONE = the router chooses. */
    enum level level;
    struct write_copy copy;
    struct buf reply;
    /* A forwarded reply includes its version only if the request had a token. */
    struct token token;
    struct node_request request;
};

struct retry_state {
    struct list link; /* In shards->retries. */
    struct leaderless_shards *shards;
    struct node_request *whole; /* Borrowed; the caller's request. */
    enum phase phase;
    enum level level;
    uint64_t deadline_ms;
    uint64_t due_ms; /* Time of the next step. */
    struct list open;
    struct list answered;
    bool is_advancing; /* advance_retry is running, and will handle an immediate reply. */
    struct replica_set refusers;
    struct buf reply;  /* The result, or else the last refusal. */
    node_id preferred; /* Replica that just answered and gets the next attempt, or NODE_NONE. */
    enum copy_kind callers_kind;
    struct write_copy copy; /* The stamp, and the kind to use while no other copy may exist. */
};

static uint64_t now_ms(const struct retry_state *retry)
{
    return retry->shards->ctx->now_ms;
}

static bool is_write(const struct retry_state *retry)
{
    return op_writes(retry->whole->request.op);
}

/* Returns the request's shard, or CLUSTER_GROUP_ROOT (group 0) if the keyspace was dropped. */
static group_id group_of(const struct retry_state *retry)
{
    const struct node_context *ctx = retry->shards->ctx;
    const struct request *request = &retry->whole->request;
    return node_keyspace(ctx, request->keyspace) != NULL
               ? node_group_of_key(ctx, request->keyspace, request->args[0])
               : CLUSTER_GROUP_ROOT;
}

static bool may_weaken(const struct retry_policy *policy, enum level level)
{
    return policy->weakest != LEVEL_DEFAULT && level >= LEVEL_QUORUM && level > policy->weakest;
}

static enum level weaker_level(enum level level)
{
    return level == LEVEL_ALL ? LEVEL_QUORUM : LEVEL_ONE;
}

static uint32_t level_ms_of(const struct retry_policy *policy)
{
    return policy->level_ms > 0 ? policy->level_ms : RETRY_LEVEL_MS;
}

/* Lowers the level to below `failed`. Returns false if `failed` is the weakest allowed. */
static bool weaken_level(struct retry_state *retry, enum level failed)
{
    if (!may_weaken(retry->whole->retry, failed)) {
        return false;
    }
    retry->level = weaker_level(failed) < retry->level ? weaker_level(failed) : retry->level;
    return true;
}

static bool needs_value(const struct retry_state *retry)
{
    return retry->whole->request.op == OP_DEL && retry->whole->retry->deletes_only_existing;
}

/* Whether an attempt, other than one whose reply is being handled, may have logged the write. */
static bool may_be_written(const struct retry_state *retry)
{
    return retry->whole->maybe_executed ||
           (retry->phase == PHASE_WRITING &&
            !(list_is_empty(&retry->open) && list_is_empty(&retry->answered)));
}

/* ---- attempts ---- */

static void advance_retry(struct retry_state *retry);

static void attempt_done(struct node_request *request, struct bytes reply)
{
    struct attempt *attempt = request->owner;
    buf_append(&attempt->reply, reply);
    list_remove(&attempt->link);
    list_append(&attempt->retry->answered, &attempt->link);
    advance_retry(attempt->retry);
}

static void attempt_free(struct attempt *attempt)
{
    router_cancel(attempt->retry->shards->router, &attempt->request);
    list_remove(&attempt->link);
    buf_deinit(&attempt->reply);
    heap_free(attempt);
}

static void free_attempts(struct list *attempts)
{
    struct list *link = attempts->next;
    while (link != attempts) {
        struct attempt *attempt = LIST_ITEM(link, struct attempt, link);
        link = link->next;
        attempt_free(attempt);
    }
}

/* Returns the replica that got the attempt. The router passes an attempt on if the chosen one
 * cannot serve. */
static node_id last_replica_of(const struct attempt *attempt)
{
    const node_id forwarded_to = attempt->request.forwarded_to;
    return forwarded_to != NODE_NONE ? forwarded_to : attempt->replica;
}

static struct reply_item item_of(const struct attempt *attempt)
{
    struct reader r = reader_of(buf_bytes(&attempt->reply));
    struct reply_item item = {.kind = REPLY_ERROR};
    (void)reply_read(&r, &item); /* A malformed reply counts as an error. */
    return item;
}

static void send_attempt(struct retry_state *retry, node_id replica, struct request request)
{
    const struct retry_policy *policy = retry->whole->retry;
    struct token *token = retry->whole->token;
    const bool has_fallback = may_weaken(policy, request.level);
    const uint32_t limit_ms = has_fallback ? level_ms_of(policy) : policy->replica_ms;
    const uint64_t left_ms = max_u64(retry->deadline_ms, now_ms(retry) + 1) - now_ms(retry);
    struct attempt *attempt = heap_alloc(sizeof *attempt);
    attempt->retry = retry;
    attempt->replica = replica;
    attempt->level = request.level;
    attempt->copy = write_copy_of(&request);
    struct node_request *part = &attempt->request;
    part->request = request;
    part->timeout_ms = (uint32_t)(limit_ms > 0 ? min_u64(limit_ms, left_ms) : left_ms);
    part->token = token == NULL && is_write(retry) ? &attempt->token : token;
    part->only_to = replica;
    part->shares_clock = true;
    part->done = attempt_done;
    part->owner = attempt;
    list_append(&retry->open, &attempt->link);
    router_submit(retry->shards->router, part);
    /* The replica was given the shorter timeout, but a late reply is still useful. */
    if ((part->state == REQUEST_FORWARDED && (!has_fallback || op_writes(request.op))) ||
        (part->state == REQUEST_PARKED && !has_fallback)) {
        request_set_deadline(retry->shards->router, part, retry->deadline_ms);
    }
}

static struct write_copy next_copy(const struct retry_state *retry)
{
    struct write_copy copy = retry->copy;
    copy.reads_key = retry->whole->retry->reads_key;
    copy.spreads = retry->whole->retry->spreads;
    if (!may_be_written(retry)) {
        copy.needs_value = needs_value(retry);
    } else if (copy.kind == COPY_PROPOSED) {
        copy.kind = COPY_REPEATED;
    }
    return copy;
}

/* Sends the request of the current phase. */
static void send_request(struct retry_state *retry, node_id replica)
{
    struct request request = retry->whole->request;
    const struct bytes without_value[] = {request.args[0], bytes_of_text("")};
    request.level = retry->level;
    if (retry->phase == PHASE_FINDING) {
        request = (struct request){.op = OP_EXISTS,
                                   .level = retry->level,
                                   .keyspace = request.keyspace,
                                   .args = request.args,
                                   .arg_count = 1};
    } else if (retry->phase == PHASE_QUERYING) {
        request.level = retry->level == LEVEL_ALL ? LEVEL_QUORUM : retry->level;
        request.args = without_value;
        write_copy_encode(&(struct write_copy){.kind = COPY_QUERY}, &request);
    } else if (retry->phase == PHASE_WRITING) {
        const struct write_copy copy = next_copy(retry);
        write_copy_encode(&copy, &request);
    }
    send_attempt(retry, replica, request);
}

/* ---- phases ---- */

/* Enters `phase` and abandons the attempts of the previous one. */
static void enter_phase(struct retry_state *retry, enum phase phase)
{
    retry->whole->maybe_executed = may_be_written(retry);
    free_attempts(&retry->open);
    free_attempts(&retry->answered);
    retry->phase = phase;
    retry->due_ms = now_ms(retry);
}

static void keep_reply(struct retry_state *retry, struct attempt *attempt)
{
    buf_deinit(&retry->reply);
    retry->reply = attempt->reply;
    attempt->reply = (struct buf){0};
    retry->whole->version = attempt->request.version;
    retry->whole->forwarded_to = attempt->request.forwarded_to;
}

static void fail_retry(struct retry_state *retry)
{
    if (buf_size(&retry->reply) == 0) {
        reply_error(&retry->reply, "NOREPLICAS",
                    "too few replicas have answered in time; nothing was done");
    }
    retry->whole->refused = true; /* finish_retry overrides this if a write is in doubt. */
    enter_phase(retry, PHASE_DONE);
}

static bool coordinates_locally(const struct retry_state *retry)
{
    const struct leaderless_replica *own =
        groups_leaderless(retry->shards->groups, group_of(retry));
    return own != NULL && leaderless_replica_coordinates(own);
}

/* Proposes a stamp from the local clock, or else starts to query a replica for one. */
static void choose_stamp(struct retry_state *retry)
{
    struct leaderless_shards *shards = retry->shards;
    const struct token *token = retry->whole->token;
    const bool needs_quorum =
        retry->level >= LEVEL_QUORUM && !may_weaken(retry->whole->retry, LEVEL_QUORUM);
    retry->copy = (struct write_copy){.kind = COPY_PROPOSED, .stamp.origin = shards->ctx->self};
    const bool proposes = (!needs_quorum || coordinates_locally(retry)) &&
                          leaderless_clock_is_set(shards) &&
                          leaderless_clock_stamp(shards, token != NULL ? token_newest(token) : 0,
                                                 &retry->copy.stamp.hlc);
    enter_phase(retry, proposes ? PHASE_WRITING : PHASE_QUERYING);
}

static void begin_write(struct retry_state *retry)
{
    retry->copy = write_copy_of(&retry->whole->request);
    retry->callers_kind = retry->copy.kind;
    if (leaderless_copy_window_ms(retry->shards) == 0) {
        reply_error(&retry->reply, "ERR", "a stamp needs --rebuild-map; nothing was done");
        fail_retry(retry);
    } else if (retry->callers_kind != COPY_NONE) {
        enter_phase(retry, retry->callers_kind == COPY_QUERY ? PHASE_QUERYING : PHASE_WRITING);
    } else if (needs_value(retry)) {
        enter_phase(retry, PHASE_FINDING);
    } else {
        choose_stamp(retry);
    }
}

/* Returns a connected replica that has neither refused nor an open attempt. Returns NODE_NONE if
 * there is none, or if this node coordinates the request and so contacts the other replicas
 * anyway. */
static node_id next_replica(const struct retry_state *retry)
{
    const group_id group = group_of(retry);
    if (group == CLUSTER_GROUP_ROOT || coordinates_locally(retry)) {
        return NODE_NONE;
    }
    struct replica_set excluded = retry->refusers;
    for (struct list *link = retry->open.next; link != &retry->open; link = link->next) {
        replica_set_add(&excluded, last_replica_of(LIST_ITEM(link, struct attempt, link)));
    }
    return leaderless_choose_other_replica(retry->shards, group, &excluded, RETRY_HEDGE_MS);
}

/* The deadline needs no timer while attempts are open, because they end by then. */
static void take_step(struct retry_state *retry)
{
    const bool is_waiting = !list_is_empty(&retry->open);
    const node_id replica = retry->preferred != NODE_NONE ? retry->preferred : next_replica(retry);
    retry->preferred = NODE_NONE;
    retry->due_ms = now_ms(retry) + RETRY_HEDGE_MS;
    const bool is_stuck = replica == NODE_NONE && !is_waiting && retry->refusers.count > 0;
    /* A write that reads its key fails only when replicas no longer accept its copies. */
    const bool outwaits_copies = retry->whole->retry->reads_key && retry->whole->maybe_executed;
    if (now_ms(retry) >= retry->deadline_ms || (is_stuck && !outwaits_copies)) {
        fail_retry(retry);
        return;
    }
    if (outwaits_copies) {
        retry->due_ms = min_u64(retry->due_ms, retry->deadline_ms);
    }
    if (is_stuck || (replica == NODE_NONE && is_waiting)) {
        if (retry->phase == PHASE_WRITING) {
            retry->refusers.count = 0; /* Ask the refusers again: only a result ends the doubt. */
        }
        return;
    }
    if (is_waiting && is_write(retry)) {
        (void)weaken_level(retry, LEVEL_ALL); /* `all` cannot succeed with a silent replica. */
    }
    send_request(retry, replica);
}

/* ---- replies ---- */

static void try_elsewhere(struct retry_state *retry, const struct attempt *attempt)
{
    replica_set_add(&retry->refusers, attempt->replica);
    replica_set_add(&retry->refusers, last_replica_of(attempt));
    retry->due_ms = now_ms(retry);
}

static void try_again_there(struct retry_state *retry, const struct attempt *attempt)
{
    retry->preferred = attempt->request.forwarded_to;
    retry->due_ms = now_ms(retry);
}

static void end_with(struct retry_state *retry, struct attempt *attempt)
{
    keep_reply(retry, attempt);
    retry->whole->refused = attempt->request.refused;
    retry->whole->request.level = attempt->level;
    enter_phase(retry, PHASE_DONE);
}

static void take_refusal(struct retry_state *retry, struct attempt *attempt)
{
    const enum reply_outcome outcome = request_outcome(&attempt->request);
    const bool lags = outcome == REPLY_OUTCOME_TRY_AGAIN || attempt->request.error == ERROR_CAUSAL;
    const bool is_final = lags ? retry->whole->retry->reports_lag : outcome == REPLY_OUTCOME_FAILED;
    if (is_final && !may_be_written(retry)) {
        end_with(retry, attempt);
        return;
    }
    keep_reply(retry, attempt);
    if (!weaken_level(retry, attempt->level)) {
        try_elsewhere(retry, attempt);
    } else if (retry->phase == PHASE_WRITING) {
        try_again_there(retry, attempt);
    } else {
        enter_phase(retry, retry->phase);
    }
}

static void take_doubt(struct retry_state *retry, const struct attempt *attempt)
{
    const bool is_logged =
        bytes_starts_with(item_of(attempt).bytes, "OUTCOMEUNKNOWN " ROUND_UNCONFIRMED_TEXT);
    retry->whole->maybe_executed |= retry->phase == PHASE_WRITING;
    if (is_logged) {
        (void)weaken_level(retry, attempt->level); /* At the weakest level, keep trying. */
        try_again_there(retry, attempt);
    } else {
        try_elsewhere(retry, attempt);
    }
}

static void take_key(struct retry_state *retry, struct attempt *read)
{
    if (item_of(read).integer > 0) {
        try_again_there(retry, read);
        choose_stamp(retry);
    } else {
        end_with(retry, read);
    }
}

/* Handles a reply in which the replica wrote nothing and offers a stamp instead. */
static void take_stamp(struct retry_state *retry, struct attempt *attempt)
{
    if (retry->callers_kind == COPY_QUERY) {
        end_with(retry, attempt);
    } else if (retry->callers_kind == COPY_NONE && !may_be_written(retry)) {
        retry->copy = (struct write_copy){.kind = COPY_ORDERED, .stamp = attempt->request.version};
        try_again_there(retry, attempt);
        enter_phase(retry, PHASE_WRITING);
    } else if (attempt->copy.kind == COPY_PROPOSED) {
        try_again_there(retry, attempt);
    } else {
        buf_clear(&retry->reply);
        reply_error(&retry->reply, "TRYAGAIN",
                    "the stamp is too old, or in the future; nothing was done");
        try_elsewhere(retry, attempt);
    }
}

static void take_result(struct retry_state *retry, struct attempt *attempt)
{
    if (needs_value(retry) && !attempt->copy.needs_value) {
        /* The key existed before the first copy, which may be why this one has not found it. */
        end_with(retry, attempt);
        buf_clear(&retry->reply);
        reply_integer(&retry->reply, 1);
    } else if (needs_value(retry) && item_of(attempt).integer == 0 && may_be_written(retry)) {
        try_again_there(retry, attempt);
    } else {
        end_with(retry, attempt);
    }
}

static void take_reply(struct retry_state *retry, struct attempt *attempt)
{
    const enum reply_outcome outcome = request_outcome(&attempt->request);
    request_times_add(&retry->whole->times, &attempt->request.times);
    if (outcome == REPLY_OUTCOME_IN_DOUBT) {
        take_doubt(retry, attempt);
    } else if (outcome != REPLY_OUTCOME_DONE) {
        take_refusal(retry, attempt);
    } else if (retry->phase == PHASE_FINDING) {
        take_key(retry, attempt);
    } else if (is_write(retry) && item_of(attempt).kind == REPLY_BULK) {
        take_stamp(retry, attempt);
    } else {
        take_result(retry, attempt);
    }
}

/* ---- the state machine ---- */

static void retry_free(struct router *router, struct node_request *whole)
{
    (void)router;
    struct retry_state *retry = whole->work.state;
    enter_phase(retry, PHASE_DONE);
    request_body_release(whole);
    list_remove(&retry->link);
    buf_deinit(&retry->reply);
    heap_free(retry);
}

static void finish_retry(struct retry_state *retry)
{
    struct node_request *whole = retry->whole;
    struct buf reply = retry->reply;
    retry->reply = (struct buf){0};
    if (whole->maybe_executed && reply_outcome_of(buf_bytes(&reply)) != REPLY_OUTCOME_DONE) {
        whole->refused = false;
        buf_clear(&reply);
        reply_error(&reply, "OUTCOMEUNKNOWN",
                    "- the write was sent to a replica and may or may not take effect");
    }
    request_move(whole, REQUEST_DONE);
    retry_free(retry->shards->router, whole);
    request_answer(whole, reply_error_code(buf_bytes(&reply)), buf_bytes(&reply));
    buf_deinit(&reply);
}

/* Handles the replies that have come and the steps that are due. May free `retry`. */
static void advance_retry(struct retry_state *retry)
{
    if (retry->is_advancing) {
        return;
    }
    retry->is_advancing = true;
    while (retry->phase != PHASE_DONE) {
        struct list *link = list_first(&retry->answered);
        if (link != NULL) {
            list_remove(link);
            take_reply(retry, LIST_ITEM(link, struct attempt, link));
            attempt_free(LIST_ITEM(link, struct attempt, link));
        } else if (retry->due_ms <= now_ms(retry)) {
            take_step(retry);
        } else {
            struct leaderless_shards *shards = retry->shards;
            shards->retry_at_ms = min_u64(shards->retry_at_ms, retry->due_ms);
            retry->is_advancing = false;
            return;
        }
    }
    finish_retry(retry);
}

static uint32_t timeout_of(const struct node_context *ctx, const struct node_request *request)
{
    if (request->timeout_ms > 0) {
        return request->timeout_ms;
    }
    uint32_t timeout_ms = ctx->options.request_timeout_ms;
    for (enum level level = request->request.level; may_weaken(request->retry, level);
         level = weaker_level(level)) {
        timeout_ms += level_ms_of(request->retry);
    }
    return timeout_ms;
}

void retry_submit(struct leaderless_shards *shards, struct node_request *request)
{
    const struct request *asked = &request->request;
    Q_CHECK(asked->arg_count > 0);
    Q_CHECK(!op_writes(asked->op) || asked->op == OP_SET ||
            (asked->op == OP_DEL && asked->arg_count == 1));
    struct node_context *ctx = shards->ctx;
    ctx->now_ms = ctx->env->monotonic_ms(ctx->env->context);
    struct retry_state *retry = heap_alloc(sizeof *retry);
    retry->shards = shards;
    retry->whole = request;
    retry->level = asked->level;
    retry->deadline_ms = ctx->now_ms + timeout_of(ctx, request);
    list_init(&retry->open);
    list_init(&retry->answered);
    list_append(&shards->retries, &retry->link);
    request->maybe_executed = false;
    request->refused = false;
    request_body_take(request);
    request_begin_work(request, REQUEST_SCATTERED, retry, retry_free);
    if (is_write(retry)) {
        begin_write(retry);
    }
    advance_retry(retry);
}

void retry_turn(struct leaderless_shards *shards)
{
    if (shards->ctx->now_ms < retry_deadline(shards)) {
        return;
    }
    shards->retry_at_ms = UINT64_MAX;
    size_t left = 0;
    for (const struct list *at = shards->retries.next; at != &shards->retries; at = at->next) {
        left++;
    }
    /* A reply's callback may add or cancel requests, so the list is rotated instead of walked. */
    for (; left > 0 && !list_is_empty(&shards->retries); left--) {
        struct list *link = shards->retries.next;
        list_remove(link);
        list_append(&shards->retries, link);
        advance_retry(LIST_ITEM(link, struct retry_state, link));
    }
}

uint64_t retry_deadline(const struct leaderless_shards *shards)
{
    return list_is_empty(&shards->retries) ? UINT64_MAX : shards->retry_at_ms;
}

void retry_stop(struct leaderless_shards *shards)
{
    while (!list_is_empty(&shards->retries)) {
        struct retry_state *retry = LIST_ITEM(shards->retries.next, struct retry_state, link);
        fail_retry(retry);
        finish_retry(retry);
    }
}
