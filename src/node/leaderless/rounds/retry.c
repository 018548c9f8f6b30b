#include "node/leaderless/rounds/retry.h"

#include "base/check.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "db/reply.h"
#include "node/context/context.h"
#include "node/context/facts.h"
#include "node/leaderless/private.h"
#include "node/leaderless/rounds/round_parts.h"
#include "node/links/peer_health.h"
#include "node/links/peers.h"
#include "node/raft/groups.h"
#include "node/router/request_body.h"
#include "node/router/requests.h"

/* Between two checks on a write in doubt. */
#define POLL_MS 20

enum phase {
    PHASE_READING,    /* The caller's read, or the probe of a write. */
    PHASE_WRITING,    /* One replica has been sent the write. */
    PHASE_CONFIRMING, /* That replica has stamped it. */
    PHASE_LOST,       /* That replica's reply will not come. */
    PHASE_SURVEYING,  /* That replica has exited, and the others are asked for the key. */
    PHASE_DONE
};

/* One request to one replica. */
struct attempt {
    struct list link; /* In retry->open, and then in retry->answered. */
    struct retry_state *retry;
    node_id replica; /* NODE_NONE = the router chooses. */
    struct buf reply;
    struct token token; /* A forwarded reply names its version only if the request had a token. */
    struct node_request request;
};

struct retry_state {
    struct list link; /* In shards->retries. */
    struct leaderless_shards *shards;
    struct node_request *whole; /* Borrowed; the caller's request. */
    enum phase phase;
    enum level level;
    uint64_t deadline_ms;
    uint64_t due_ms; /* Of the phase's next step; UINT64_MAX = it waits for a reply. */
    struct list open;
    struct list answered;
    bool is_advancing; /* On the stack, where an immediate reply is handled. */
    struct replica_set refusers;
    struct buf reply; /* The result, or else the last refusal. */

    /* The replica that was sent the write, and its state of the key at the probe. */
    node_id writer;
    uint64_t writer_incarnation;
    struct dot probed_version;
    bool key_existed;
    struct dot stamp; /* Of the write; hlc 0 = unknown. */
};

static uint64_t now_ms(const struct retry_state *retry)
{
    return retry->shards->ctx->now_ms;
}

static bool is_write(const struct retry_state *retry)
{
    return op_writes(retry->whole->request.op);
}

/* CLUSTER_GROUP_ROOT if the keyspace was dropped. */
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

static enum level weaker(enum level level)
{
    return level == LEVEL_ALL ? LEVEL_QUORUM : LEVEL_ONE;
}

/* Returns false at the weakest level. */
static bool weaken(struct retry_state *retry)
{
    if (!may_weaken(retry->whole->retry, retry->level)) {
        return false;
    }
    retry->level = weaker(retry->level);
    return true;
}

/* ---- attempts ---- */

static void advance(struct retry_state *retry);

static void attempt_done(struct node_request *request, struct bytes reply)
{
    struct attempt *attempt = request->owner;
    buf_append(&attempt->reply, reply);
    list_remove(&attempt->link);
    list_append(&attempt->retry->answered, &attempt->link);
    advance(attempt->retry);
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

/* The router passes an attempt on if the chosen replica does not serve. */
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

/* `token` may be NULL. */
static void send_attempt(struct retry_state *retry,
                         node_id replica,
                         struct request request,
                         struct token *token)
{
    const struct retry_policy *policy = retry->whole->retry;
    const bool has_fallback = may_weaken(policy, request.level);
    const uint32_t limit_ms = has_fallback ? RETRY_LEVEL_MS : policy->replica_ms;
    const uint64_t left_ms = max_u64(retry->deadline_ms, now_ms(retry) + 1) - now_ms(retry);
    struct attempt *attempt = heap_alloc(sizeof *attempt);
    attempt->retry = retry;
    attempt->replica = replica;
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
    /* The replica has been told the shorter time, but a late reply is still of use. */
    if ((part->state == REQUEST_FORWARDED && (!has_fallback || op_writes(request.op))) ||
        (part->state == REQUEST_PARKED && !has_fallback)) {
        request_set_deadline(retry->shards->router, part, retry->deadline_ms);
    }
}

static void send_request(struct retry_state *retry, node_id replica)
{
    struct request request = retry->whole->request;
    request.level = retry->level;
    send_attempt(retry, replica, request, retry->whole->token);
}

static struct request read_of_key(const struct retry_state *retry, enum op op, enum level level)
{
    const struct request *write = &retry->whole->request;
    return (struct request){
        .op = op, .level = level, .keyspace = write->keyspace, .args = write->args, .arg_count = 1};
}

/* ---- phases ---- */

/* Abandons the attempts of the previous phase. */
static void enter(struct retry_state *retry, enum phase phase, uint32_t delay_ms)
{
    free_attempts(&retry->open);
    free_attempts(&retry->answered);
    retry->phase = phase;
    retry->due_ms = min_u64(now_ms(retry) + delay_ms, retry->deadline_ms);
}

static void keep_reply(struct retry_state *retry, struct attempt *attempt)
{
    buf_deinit(&retry->reply);
    retry->reply = attempt->reply;
    attempt->reply = (struct buf){0};
    retry->whole->version = attempt->request.version;
    retry->whole->forwarded_to = attempt->request.forwarded_to;
}

static void give_up(struct retry_state *retry)
{
    const bool is_unsent = retry->phase == PHASE_READING ||
                           (retry->phase == PHASE_WRITING && list_is_empty(&retry->open));
    retry->whole->maybe_executed = retry->whole->maybe_executed || !is_unsent;
    if (buf_size(&retry->reply) == 0) {
        reply_error(&retry->reply, "NOREPLICAS",
                    "too few replicas have answered in time; nothing was done");
    }
    retry->whole->refused = is_unsent;
    enter(retry, PHASE_DONE, 0);
}

/* A connected replica that has neither refused nor been asked. NODE_NONE if there is none, or if
 * this node coordinates: its round asks the other replicas itself. */
static node_id next_replica(const struct retry_state *retry)
{
    const group_id group = group_of(retry);
    const struct leaderless_replica *own = groups_leaderless(retry->shards->groups, group);
    if (group == CLUSTER_GROUP_ROOT || (own != NULL && leaderless_replica_may_serve(own))) {
        return NODE_NONE;
    }
    struct replica_set excluded = retry->refusers;
    for (struct list *link = retry->open.next; link != &retry->open; link = link->next) {
        replica_set_add(&excluded, last_replica_of(LIST_ITEM(link, struct attempt, link)));
    }
    return leaderless_choose_other_replica(retry->shards, group, &excluded, RETRY_HEDGE_MS);
}

static void ask_next_replica(struct retry_state *retry)
{
    const node_id replica = next_replica(retry);
    retry->due_ms = now_ms(retry) + RETRY_HEDGE_MS;
    if (replica == NODE_NONE && !list_is_empty(&retry->open)) {
        return;
    }
    if (replica == NODE_NONE && retry->refusers.count > 0) {
        give_up(retry);
    } else if (is_write(retry)) {
        send_attempt(retry, replica, read_of_key(retry, OP_EXISTS, LEVEL_ONE), NULL);
    } else {
        send_request(retry, replica);
    }
}

static bool is_final(const struct retry_state *retry, struct bytes reply)
{
    const enum reply_outcome outcome = reply_outcome_of(reply);
    if (outcome == REPLY_OUTCOME_TRY_AGAIN || reply_is_error(reply, "CAUSAL")) {
        return retry->whole->retry->reports_lag;
    }
    return outcome == REPLY_OUTCOME_DONE || outcome == REPLY_OUTCOME_FAILED;
}

/* Handles a result or a refusal. */
static void take_definite_reply(struct retry_state *retry, struct attempt *attempt)
{
    const bool is_probe = is_write(retry) && retry->phase == PHASE_READING;
    keep_reply(retry, attempt);
    if (is_final(retry, buf_bytes(&retry->reply))) {
        retry->whole->refused = attempt->request.refused;
        enter(retry, PHASE_DONE, 0);
    } else if (!is_probe && weaken(retry)) {
        enter(retry, PHASE_READING, 0);
    } else {
        replica_set_add(&retry->refusers, attempt->replica);
        replica_set_add(&retry->refusers, last_replica_of(attempt));
        retry->phase = PHASE_READING;
        retry->due_ms = now_ms(retry);
    }
}

static void take_probe(struct retry_state *retry, const struct attempt *probe)
{
    const struct peer *peer = links_peer(retry->shards->links, probe->request.forwarded_to);
    retry->writer = probe->request.forwarded_to;
    retry->writer_incarnation = peer != NULL ? peer->incarnation : 0;
    retry->probed_version = probe->request.version;
    retry->key_existed = item_of(probe).integer > 0;
    if (retry->level == LEVEL_ALL && !list_is_empty(&retry->open)) {
        (void)weaken(retry); /* A silent replica has had its time already. */
    }
    enter(retry, PHASE_WRITING, 0);
}

/* ---- a write in doubt ---- */

static void take_doubt(struct retry_state *retry, const struct attempt *write)
{
    retry->stamp = write->request.version;
    /* Replicas before release 0.5.0 send this error without the timestamp. */
    const bool is_stamped =
        bytes_starts_with(item_of(write).bytes, "OUTCOMEUNKNOWN " ROUND_UNCONFIRMED_TEXT);
    const bool is_rerouted = write->request.forwarded_to != retry->writer;
    if (is_stamped) {
        (void)weaken(retry); /* At the weakest level, the remaining time may still suffice. */
        enter(retry, PHASE_CONFIRMING, 0);
    } else {
        /* After this delay, every clock is past any timestamp that the writer has logged. */
        enter(retry, PHASE_LOST, ORIGIN_CLOCK_DRIFT_MS);
    }
    if (retry->stamp.hlc == 0 && (is_rerouted || retry->writer == NODE_NONE)) {
        give_up(retry);
    }
}

/* Whether the read has found the write, or a version that is known to replace it. */
static bool shows_write(const struct retry_state *retry, const struct attempt *read)
{
    const struct dot found = read->request.version;
    if (retry->stamp.hlc != 0) {
        return dot_compare(found, retry->stamp) >= 0;
    }
    const struct request *write = &retry->whole->request;
    const struct reply_item item = item_of(read);
    return found.origin == retry->writer && dot_compare(found, retry->probed_version) > 0 &&
           (write->op == OP_DEL
                ? item.kind == REPLY_NIL
                : item.kind == REPLY_BULK && bytes_equal(item.bytes, write->args[1]));
}

static void take_confirmation(struct retry_state *retry, const struct attempt *read)
{
    const bool has_failed = item_of(read).kind == REPLY_ERROR;
    if (has_failed || !shows_write(retry, read)) {
        enter(retry, PHASE_CONFIRMING, has_failed && weaken(retry) ? 0 : POLL_MS);
        return;
    }
    struct node_request *whole = retry->whole;
    buf_clear(&retry->reply);
    if (whole->request.op == OP_DEL || (whole->request.flags & REQUEST_SAY_REPLACED) != 0) {
        /* A value may have arrived since the probe, so a DEL must not claim that it did nothing. */
        reply_integer(&retry->reply, retry->key_existed || whole->request.op == OP_DEL);
    } else {
        reply_status(&retry->reply, "OK");
    }
    whole->version = retry->stamp.hlc != 0 ? retry->stamp : read->request.version;
    enter(retry, PHASE_DONE, 0);
}

/* Once the writer's process is gone, asks every running replica for its copy of the key. */
static void survey_after_exit(struct retry_state *retry)
{
    const struct links *links = retry->shards->links;
    const struct peer *writer = links_peer(links, retry->writer);
    const group_id group = group_of(retry);
    enter(retry, PHASE_LOST, POLL_MS);
    if (writer == NULL || group == CLUSTER_GROUP_ROOT ||
        (!peer_is_stopped(writer) && writer->incarnation == retry->writer_incarnation)) {
        return;
    }
    const struct holders holders = leaderless_holders(retry->shards, group);
    for (size_t i = 0; i < holders.count; i++) {
        const struct peer *peer = links_peer(links, holders.members[i].node);
        if (holders.members[i].is_now && (peer == NULL || !peer_is_stopped(peer))) {
            retry->phase = PHASE_SURVEYING;
            retry->due_ms = UINT64_MAX;
            send_attempt(retry, holders.members[i].node, read_of_key(retry, OP_GET, LEVEL_ONE),
                         NULL);
        }
    }
}

static void take_survey(struct retry_state *retry, const struct attempt *read)
{
    if (item_of(read).kind == REPLY_ERROR || read->request.forwarded_to != read->replica) {
        enter(retry, PHASE_LOST, POLL_MS);
    } else if (shows_write(retry, read)) {
        retry->stamp = read->request.version;
        retry->writer = read->replica;
        enter(retry, PHASE_CONFIRMING, 0);
    } else if (dot_compare(read->request.version, retry->probed_version) > 0) {
        give_up(retry); /* That version may have replaced the write. */
    } else if (list_is_empty(&retry->open) && list_is_empty(&retry->answered)) {
        retry->whole->maybe_executed = true; /* The writer's log may hold a copy. */
        enter(retry, PHASE_READING, 0);
    }
}

/* ---- the state machine ---- */

static void take_reply(struct retry_state *retry, struct attempt *attempt)
{
    const enum reply_outcome outcome = reply_outcome_of(buf_bytes(&attempt->reply));
    request_times_add(&retry->whole->times, &attempt->request.times);
    if (retry->phase == PHASE_CONFIRMING) {
        take_confirmation(retry, attempt);
    } else if (retry->phase == PHASE_SURVEYING) {
        take_survey(retry, attempt);
    } else if (retry->phase == PHASE_WRITING && outcome == REPLY_OUTCOME_IN_DOUBT) {
        take_doubt(retry, attempt);
    } else if (retry->phase == PHASE_READING && is_write(retry) && outcome == REPLY_OUTCOME_DONE) {
        take_probe(retry, attempt);
    } else {
        take_definite_reply(retry, attempt);
    }
}

/* The deadline needs no timer while attempts are open, because they end by then. */
static void take_step(struct retry_state *retry)
{
    retry->due_ms = UINT64_MAX;
    if (now_ms(retry) >= retry->deadline_ms) {
        give_up(retry);
        return;
    }
    switch (retry->phase) {
    case PHASE_READING: ask_next_replica(retry); return;
    case PHASE_WRITING: send_request(retry, retry->writer); return;
    case PHASE_CONFIRMING:
        send_attempt(retry, retry->writer, read_of_key(retry, OP_GET, retry->level),
                     retry->whole->token);
        return;
    case PHASE_LOST: survey_after_exit(retry); return;
    case PHASE_SURVEYING:
    case PHASE_DONE: return;
    }
}

static void retry_free(void *parts, struct node_request *whole)
{
    struct retry_state *retry = parts;
    enter(retry, PHASE_DONE, 0);
    request_body_release(whole);
    list_remove(&retry->link);
    buf_deinit(&retry->reply);
    heap_free(retry);
}

static void finish(struct retry_state *retry)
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
    retry_free(retry, whole);
    whole->done(whole, buf_bytes(&reply));
    buf_deinit(&reply);
}

/* Handles the replies that have come and the steps that are due. May free `retry`. */
static void advance(struct retry_state *retry)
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
    finish(retry);
}

static uint32_t timeout_of(const struct node_context *ctx, const struct node_request *request)
{
    if (request->timeout_ms > 0) {
        return request->timeout_ms;
    }
    uint32_t timeout_ms = ctx->options.request_timeout_ms;
    for (enum level level = request->request.level; may_weaken(request->retry, level);
         level = weaker(level)) {
        timeout_ms += RETRY_LEVEL_MS;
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
    request_scatter(request, retry, retry_free);
    advance(retry);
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
        advance(LIST_ITEM(link, struct retry_state, link));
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
        give_up(retry);
        finish(retry);
    }
}
