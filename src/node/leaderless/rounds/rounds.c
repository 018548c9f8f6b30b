#include "node/leaderless/rounds/rounds.h"

#include "base/check.h"
#include "base/err.h"
#include "base/mark.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "db/reply.h"
#include "node/groups/disk_space.h"
#include "node/groups/groups.h"
#include "node/leaderless/moves/successor.h"
#include "node/leaderless/private.h"
#include "node/leaderless/rounds/round_private.h"
#include "node/leaderless/time/clock_driver.h"
#include "node/links/peers.h"
#include "node/router/dispatch/dispatch.h"
#include "node/router/forward/forwarding.h"
#include "node/router/request/admission.h"
#include "node/router/request/pipeline_lanes.h"
#include "node/router/request/requests.h"
#include "node/router/scan/key_count.h"

#include <stdarg.h>
#include <stdio.h>

#define BUCKETS_MIN 1024
/* Interval at which waiting rounds are re-examined: half of the time after which a request is
 * repeated. */
#define LOOK_MS (READ_ROUND_RETRY_MS / 2)
/* A connected replica may be silent for this many election timeouts before requests that need it
 * are refused. A busy disk or a full link causes shorter silences, at either end. */
#define STALL_TIMEOUTS 3

struct rounds {
    struct list open;
    struct hash_table by_number;
    struct hash_table by_time; /* By write timestamp, which a node never repeats. */
    uint64_t last_number;
    uint64_t look_at_ms;   /* When all open rounds are advanced next. */
    struct buf woken;      /* Numbers of the rounds whose turn in their pipeline may have come. */
    uint64_t answer_bytes; /* Bytes of answers held by open rounds. */
};

/* Whether open rounds hold too much of the memory budget for another read to begin. One MGET can
 * open thousands of rounds. */
static bool holds_too_much(const struct leaderless_shards *shards)
{
    const uint64_t limit = shards->ctx->shared.memory.limit;
    return limit != 0 && shards->rounds->answer_bytes > limit / 8;
}

static void drop_answer(struct round *round, size_t place)
{
    if (round->answers[place] == NULL) {
        return;
    }
    struct leaderless_shards *shards = round->shards;
    if (holds_too_much(shards)) {
        shards->rounds->look_at_ms = shards->ctx->now_ms;
    }
    shards->rounds->answer_bytes -= round->answers[place]->size;
    payload_unref(round->answers[place]);
    round->answers[place] = NULL;
}

void round_set_answer(struct round *round, size_t place, struct payload *answer)
{
    drop_answer(round, place);
    round->answers[place] = answer;
    round->shards->rounds->answer_bytes += answer != NULL ? answer->size : 0;
}

void rounds_init(struct leaderless_shards *shards)
{
    struct rounds *rounds = heap_alloc(sizeof *rounds);
    list_init(&rounds->open);
    rounds->by_number.buckets_min = BUCKETS_MIN;
    rounds->by_time.buckets_min = BUCKETS_MIN;
    rounds->look_at_ms = UINT64_MAX;
    shards->rounds = rounds;
}

void rounds_deinit(struct leaderless_shards *shards)
{
    hash_table_deinit(&shards->rounds->by_number);
    hash_table_deinit(&shards->rounds->by_time);
    buf_deinit(&shards->rounds->woken);
    heap_free(shards->rounds);
    shards->rounds = NULL;
}

/* ---- the order of a pipeline ---- */

bool round_has_turn(struct round *round, bool *out_is_over)
{
    const struct node_request *request = round->request;
    const enum lane_turn turn = lanes_turn_of(request);
    round->awaits_turn = turn == TURN_WAITS;
    *out_is_over = turn == TURN_IS_LOST;
    if (turn == TURN_IS_LOST) {
        round_reroute(round);
    } else if (turn == TURN_HAS_COME && request->order.overlaps && round->has_waited) {
        token_merge(&round->token, request->token);
    }
    return turn == TURN_HAS_COME;
}

static void wake_next(const struct round *round)
{
    const struct node_request *next = round->request->order.next;
    if (next != NULL && next->state == REQUEST_COORDINATED && next->round->awaits_turn) {
        buf_append_uint(&round->shards->rounds->woken, next->round->number, sizeof(uint64_t));
    }
}

void round_pass_turn(struct round *round)
{
    if (round->request->order.overlaps) {
        token_merge(round->request->token, &round->token);
        wake_next(round);
    }
}

/* ---- ending a round ---- */

void round_drop(struct node_request *request)
{
    struct round *round = request->round;
    if (round == NULL) {
        return;
    }
    wake_next(round);
    request->round = NULL;
    round_scan_free(round);
    list_remove(&round->link);
    hash_link_remove(&round->id_link);
    hash_link_remove(&round->time_link);
    payload_unref(round->record);
    payload_unref(round->whole);
    for (size_t i = 0; i < REPLICAS_MAX && !round->is_write; i++) {
        drop_answer(round, i);
    }
    heap_free(round->read);
    heap_free(round);
}

/* Whether a reshard has replaced the round's shard with new shards that have all of its writes.
 * Only the last seal (pause of writes) proves that: a replica with an earlier one had left the
 * shard, or has missed maps. */
static bool has_successor_taken_over(const struct round *round)
{
    const struct node_context *ctx = round->shards->ctx;
    const struct cluster_keyspace *keyspace = node_keyspace(ctx, round->request->request.keyspace);
    const struct leaderless_replica *replica = round_replica(round);
    const uint64_t sealed = replica != NULL ? replica->life.sealed : round->sealed;
    return cluster_map_shard(ctx->view.map, round->request->group) == NULL && keyspace != NULL &&
           sealed != 0 && sealed == keyspace->filled;
}

void round_reroute(struct round *round)
{
    struct router *router = round->shards->router;
    struct node_request *request = round->request;
    if (round->is_write && round->is_begun) {
        /* After a reshard the new shards have every write, so they have this one or a newer one
         * that replaced it. */
        if (has_successor_taken_over(round)) {
            round_end_write(round);
        } else {
            request_finish_unknown(router, request);
        }
        return;
    }
    round_drop(request);
    request_unlink_state(router, request);
    request_route(router, request);
}

struct leaderless_replica *round_replica(const struct round *round)
{
    return groups_leaderless(round->shards->groups, round->request->group);
}

struct holders round_asked_holders(const struct round *round)
{
    struct holders holders = leaderless_holders(round->shards, round->request->group);
    for (size_t i = 0; i < holders.count && round->cut.count > 0; i++) {
        holders.members[i].is_cut = replica_set_has(&round->cut, holders.members[i].node);
    }
    return holders;
}

void round_finish(struct round *round, struct bytes reply)
{
    struct leaderless_shards *shards = round->shards;
    struct node_request *request = round->request;
    round->token.map_version = shards->ctx->view.map->version;
    token_drop_stable(&round->token, shards->stable.time);
    if (request->token != NULL) {
        token_merge(request->token, &round->token);
    }
    request_finish(shards->router, request, reply);
}

void round_refuse(struct round *round, enum error_code error, const char *format, ...)
{
    char text[256];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    request_refuse(round->shards->router, round->request, error, text);
}

static bool may_be_stalled(const struct round *round, node_id id)
{
    const struct links *links = round->shards->links;
    const struct peer *peer = links_peer(links, id);
    return peer != NULL && peer->connected &&
           links_silent_ms(links, id) <
               (uint64_t)STALL_TIMEOUTS * round->shards->ctx->options.election_max_ms;
}

bool round_refuse_short(struct round *round, const struct holders *holders)
{
    static const char *const LEVELS[] = {"one", "causal", "quorum", "all"};
    const bool has_time =
        round->shards->ctx->now_ms + READ_ROUND_RETRY_MS < round->request->deadline_ms;
    size_t live = 0;
    for (size_t i = 0; i < holders->count; i++) {
        if (has_time && !holders->members[i].is_live &&
            may_be_stalled(round, holders->members[i].node)) {
            return false;
        }
        live += holders->members[i].is_live;
    }
    Q_MARK(LEADERLESS_UNAVAILABLE);
    round_refuse(round, ERROR_NOREPLICAS,
                 "level %s needs more replicas of the shard than can be reached (%zu of %zu%s); "
                 "nothing was done",
                 LEVELS[round->level], live, holders->count,
                 round->cut.count > 0 ? ", and this node's log was cut short" : "");
    return true;
}

/* ---- starting a round ---- */

static enum leaderless_level level_of(const struct node_context *ctx,
                                      const struct node_request *request)
{
    switch (request->request.level) {
    case LEVEL_LOCAL:
    case LEVEL_ONE: return LEADERLESS_ONE;
    case LEVEL_QUORUM: return LEADERLESS_QUORUM;
    case LEVEL_ALL: return LEADERLESS_ALL;
    case LEVEL_CAUSAL: return LEADERLESS_CAUSAL;
    case LEVEL_DEFAULT:
    case LEVEL_LINEARIZABLE: break;
    }
    const struct cluster_shard *shard = cluster_map_shard(ctx->view.map, request->group);
    const struct cluster_keyspace *keyspace =
        shard != NULL ? cluster_map_keyspace(ctx->view.map, shard->keyspace) : NULL;
    const enum cluster_level level = keyspace != NULL ? keyspace->level : CLUSTER_LEVEL_CAUSAL;
    return level == CLUSTER_LEVEL_ONE      ? LEADERLESS_ONE
           : level == CLUSTER_LEVEL_QUORUM ? LEADERLESS_QUORUM
           : level == CLUSTER_LEVEL_ALL    ? LEADERLESS_ALL
                                           : LEADERLESS_CAUSAL;
}

static uint64_t epoch_of(const struct round *round)
{
    const struct cluster_shard *shard =
        cluster_map_shard(round->shards->ctx->view.map, round->request->group);
    return shard != NULL ? shard->epoch : round->epoch;
}

/* Gives the round a new number. Answers that carry an earlier number are ignored. */
static void take_number(struct round *round)
{
    struct rounds *rounds = round->shards->rounds;
    round->number = leaderless_request_base(round->shards, 62) + ++rounds->last_number;
    round->next_sharer = 0;
    round->epoch = epoch_of(round);
    hash_link_add(&rounds->by_number, &round->id_link, round->number);
}

static struct round *round_new(struct leaderless_shards *shards, struct node_request *request)
{
    struct rounds *rounds = shards->rounds;
    const struct request *asked = &request->request;
    const bool has_key = !op_has(asked->op, COMMAND_OF_SHARD);
    Q_CHECK(asked->arg_count > 0 || !has_key);
    struct round *round = heap_alloc_raw(sizeof *round);
    memset(round, 0, offsetof(struct round, past));
    round->shards = shards;
    round->request = request;
    take_number(round);
    /* A SCAN first reads a dummy key, to find replicas that satisfy its level. */
    round->key = has_key ? asked->args[0] : bytes_of("", 1);
    /* The empty key cannot be written, so every replica knows the answer; peers refuse to be asked
     * for it. */
    round->level = round->key.size > 0 ? level_of(shards->ctx, request) : LEADERLESS_ONE;
    round->is_write = op_writes(asked->op);
    if (round->is_write && request_transfer_ms(request) > 0) {
        request_allow_transfer(shards->router, request);
    }
    if (shards->ctx->options.own_replica_ms > 0 && round->level == LEADERLESS_CAUSAL) {
        round->alone_until_ms = shards->ctx->now_ms + shards->ctx->options.own_replica_ms;
    }
    round->op = write_op_of(asked->op);
    round->copy = write_copy_of(asked);
    if (round->op->value_arg != 0 && round->op->value_arg < asked->arg_count) {
        round->value = asked->args[round->op->value_arg];
    } else {
        round->is_deletion = round->op->deletes;
    }
    if (request->token != NULL) {
        round->token = *request->token;
    }
    request->round = round;
    request_move(request, REQUEST_COORDINATED);
    list_append(&rounds->open, &round->link);
    rounds->look_at_ms = min_u64(rounds->look_at_ms, shards->ctx->now_ms + LOOK_MS);
    return round;
}

/* Whether the round must wait because the local replica lacks writes that the client has seen, and
 * other replicas are not to be asked (alone_until_ms). Writes of a replica that has left do not
 * count, because they will not arrive: the round finds out from the other replicas whether they are
 * lost. */
static bool lacks_past(const struct round *round)
{
    const bool may_wait = round->alone_until_ms != 0 && !round->is_begun;
    const struct leaderless_replica *replica = may_wait ? round_replica(round) : NULL;
    if (replica == NULL) {
        return false;
    }
    const struct holders holders = leaderless_holders(round->shards, round->request->group);
    struct vector missing;
    token_find_missing(&round->token, round->request->group, &holders, &replica->core.applied,
                       UINT64_MAX, &missing);
    bool lacks = round->token.map_version > holders.map_version;
    for (size_t i = 0; i < missing.count; i++) {
        const struct dot dot = missing.entries[i];
        if (holders_has_origin(&holders, dot.origin) && dot.hlc > holders.stable) {
            /* A heartbeat may be all that is missing. */
            leaderless_await_stable(round->shards, dot.hlc);
            lacks = true;
        }
    }
    return lacks;
}

static bool wait_for_past(struct round *round)
{
    if (round->shards->ctx->now_ms < round->alone_until_ms) {
        return false;
    }
    round_refuse(round, ERROR_CAUSAL,
                 "this client has seen writes that have not come to this replica yet; nothing was "
                 "done, ask again later");
    return true;
}

/* Restarts the round's requests if the shard's replicas have changed. A new replica may have
 * answered before it had the state. With that answer, a majority of the new replicas could miss an
 * acknowledged write. */
static void forget_old_answers(struct round *round)
{
    const bool is_asking = round->is_write ? round->past_stage == QUERY_ASKING
                                           : round->is_begun && !round->read->is_chosen;
    if (!is_asking || round->epoch == epoch_of(round)) {
        return;
    }
    take_number(round);
    round->is_begun = false;
    round->past_stage = QUERY_NOT_STARTED;
    for (size_t i = 0; i < REPLICAS_MAX; i++) {
        drop_answer(round, i);
    }
}

static bool take_step(struct round *round)
{
    forget_old_answers(round);
    if (lacks_past(round)) {
        return wait_for_past(round);
    }
    if (round->is_write) {
        return round_advance_write(round);
    }
    /* A read that is under way goes on, because the reads that hold the memory may wait for it. */
    if (!round->is_begun && !round->has_tried_digest && holds_too_much(round->shards)) {
        return false;
    }
    if (round->digest_stage != DIGEST_GIVEN_UP && round_advance_digest(round)) {
        return true;
    }
    return round->digest_stage == DIGEST_GIVEN_UP && round_advance_read(round);
}

static void advance_round(struct round *round)
{
    if (round->is_going_on) {
        return;
    }
    round->is_going_on = true;
    const bool is_over = take_step(round);
    if (!is_over) {
        round->is_going_on = false;
        round->has_waited = true;
    }
}

void rounds_read_here(struct leaderless_replica *replica, struct node_request *request)
{
    struct leaderless_shards *shards = replica->shards;
    replica->machine.meta.shard_time = hlc_from_ms(leaderless_clock_expiry_ms(shards));
    if (op_has(request->request.op, COMMAND_COUNTS)) {
        key_count_begin(shards->router, &replica->machine, request);
        return;
    }
    struct buf reply = {0};
    const int err = machine_read(&replica->machine, &request->request, &reply);
    request_finish(shards->router, request, buf_bytes(&reply));
    buf_deinit(&reply);
    node_check_read(shards->ctx, err);
}

static bool needs_round(const struct node_context *ctx, const struct node_request *request)
{
    const enum op op = request->request.op;
    if (op == OP_SCAN) {
        return level_of(ctx, request) != LEADERLESS_ONE;
    }
    return !op_has(op, COMMAND_OF_SHARD);
}

/* Handles a SCAN at LEVEL_LOCAL, which round_scan.c sends to one specific replica. That replica
 * answers with what it has, even while it is being filled. No other replica may answer in its
 * place. */
static void take_scan_of_replica(struct leaderless_shards *shards,
                                 struct node_request *request,
                                 struct leaderless_replica *replica)
{
    const bool is_mine = request_is_remote(request) || request->only_to == shards->ctx->self;
    if (is_mine && replica != NULL && leaderless_shards_may_run(shards)) {
        rounds_read_here(replica, request);
    } else if (is_mine || request->forwarded_to != NODE_NONE ||
               !forward_send(shards->router, request, request->only_to)) {
        request_refuse(shards->router, request, ERROR_TRYAGAIN, "the replica has gone");
    }
}

/* A replica without disk space can store neither a write nor what a read repairs. */
static bool lacks_space(const struct leaderless_shards *shards, const struct node_request *request)
{
    return disk_space_defers_to_others(shards->groups, request->group) &&
           request->request.level != LEVEL_LOCAL && request->request.op != OP_SCAN &&
           request->request.op != OP_CHANGES && needs_round(shards->ctx, request);
}

void rounds_take(struct leaderless_shards *shards,
                 struct leaderless_replica *replica,
                 struct node_request *request)
{
    if (request->request.op == OP_SCAN && request->request.level == LEVEL_LOCAL &&
        (request->only_to != NODE_NONE || request_is_remote(request))) {
        take_scan_of_replica(shards, request, replica);
        return;
    }
    if (cluster_map_shard(shards->ctx->view.map, request->group) == NULL &&
        !request_is_remote(request)) {
        request_regroup(shards->router, request); /* The keyspace was resharded. */
        return;
    }
    const bool is_feed = request->request.op == OP_CHANGES;
    if (is_feed && leaderless_feed_forward(shards, request)) {
        return;
    }
    if (replica != NULL && leaderless_replica_coordinates(replica) &&
        !lacks_space(shards, request)) {
        if (is_feed) {
            leaderless_feed_read(replica, request);
        } else if (op_writes(request->request.op) &&
                   !admission_takes_write(shards->router, request, request_delay)) {
            return;
        } else if (needs_round(shards->ctx, request)) {
            advance_round(round_new(shards, request));
        } else {
            rounds_read_here(replica, request);
        }
        return;
    }
    if (request_is_remote(request)) {
        forward_reply_retry(shards->router, request);
        return;
    }
    if (request->request.op == OP_GET && request->request.level == LEVEL_LOCAL) {
        request_refuse(shards->router, request, ERROR_TRYAGAIN,
                       "this node has no replica that serves");
        return;
    }
    /* Just after a reshard the other replicas are not ready either, and their refusal would cost a
     * retry delay, so wait for the local one. */
    const bool waits = replica != NULL && successor_is_activating(replica) &&
                       request->only_to == NODE_NONE && !leaderless_shards_are_stalled(shards);
    /* Another node must not learn of this connection's earlier writes before they are durable. */
    const node_id to = waits || request->order.previous != NULL
                           ? NODE_NONE
                           : leaderless_choose_replica(shards, request);
    if (to == NODE_NONE || !forward_send(shards->router, request, to)) {
        request_park(shards->router, request);
    }
}

void round_expire(struct leaderless_shards *shards, struct node_request *request)
{
    struct round *round = request->round;
    const struct holders holders = leaderless_holders(shards, request->group);
    if (round->awaits_turn) {
        round_refuse(round, ERROR_TRYAGAIN, PIPELINE_LATE_TEXT);
    } else if (round->is_begun) {
        advance_round(round); /* Core's round has the same deadline, and ends now. */
    } else if (round->digest_stage == DIGEST_ASKING) {
        round_refuse(round, ERROR_NOREPLICAS, "too few replicas have answered in time");
    } else if (round->token.map_version > holders.map_version) {
        round_refuse(round, ERROR_TRYAGAIN,
                     "this node has an older cluster map than the client has met; nothing was "
                     "done");
    } else if (round_replica(round)->life.sealed != 0) {
        round_refuse(round, ERROR_TRYAGAIN,
                     "the keyspace is about to have other shards, and one of its nodes does not "
                     "answer; nothing was done");
    } else if (!round->is_write && shards->ctx->shared.memory.limit != 0) {
        round_refuse(round, ERROR_BUSY, "other reads held the memory for values for too long");
    } else if (round->past_stage == QUERY_ASKING) {
        round_refuse(round, ERROR_NOREPLICAS,
                     "too few replicas have answered in time; nothing was done");
    } else {
        round_refuse(round, ERROR_TRYAGAIN,
                     "this node's clock has not passed the times it gave out before its restart; "
                     "nothing was done");
    }
}

/* ---- events ---- */

struct round *round_find(const struct leaderless_shards *shards, uint64_t number)
{
    for (struct hash_entry *link = hash_table_chain(&shards->rounds->by_number, number);
         link != NULL; link = link->next) {
        struct round *round = LIST_ITEM(link, struct round, id_link);
        if (round->number == number) {
            return round;
        }
    }
    return NULL;
}

static void on_confirmation(struct round *round, const struct write_confirm *confirm)
{
    if (round != NULL && round->is_write && round->is_begun) {
        round_take_confirmation(round, *confirm);
        advance_round(round);
    }
}

void rounds_written(struct leaderless_shards *shards, const struct leaderless_entry *entry)
{
    struct round *round = round_find(shards, entry->answer_to.request);
    const struct write_confirm confirm = {.node = shards->ctx->self,
                                          .map_version = shards->ctx->view.map->version,
                                          .dot = entry->dot};
    if (round != NULL && round->copy.kind == COPY_NONE) {
        round->has_replaced = entry->has_replaced;
    }
    on_confirmation(round, &confirm);
}

void rounds_confirmed(struct leaderless_shards *shards,
                      node_id from,
                      const struct leaderless_message *message)
{
    const struct write_confirm confirm = {
        .node = from, .map_version = message->map_version, .dot = message->dot};
    on_confirmation(round_find(shards, message->request), &confirm);
}

/* Fibonacci hashing, because timestamps may differ only in their milliseconds or only in their
 * counter. */
static uint64_t hash_of_time(hlc_time time)
{
    return time * UINT64_C(0x9e3779b97f4a7c15) >> 32;
}

void round_await_receipts(struct round *round)
{
    hash_link_add(&round->shards->rounds->by_time, &round->time_link,
                  hash_of_time(round->write.dot.hlc));
}

static struct round *find_by_time(const struct leaderless_shards *shards, hlc_time time)
{
    for (struct hash_entry *link = hash_table_chain(&shards->rounds->by_time, hash_of_time(time));
         link != NULL; link = link->next) {
        struct round *round = LIST_ITEM(link, struct round, time_link);
        if (round->write.dot.hlc == time) {
            return round;
        }
    }
    return NULL;
}

void rounds_applied(struct leaderless_shards *shards,
                    node_id from,
                    const struct leaderless_message *message)
{
    struct reader r = reader_of(message->receipts);
    hlc_time time = 0;
    while (leaderless_receipt_next(&r, &time)) {
        struct round *round = find_by_time(shards, time);
        if (round == NULL) {
            continue;
        }
        const struct write_confirm confirm = {
            .node = from, .map_version = message->map_version, .dot = {time, shards->ctx->self}};
        write_round_confirmed(&round->write, &confirm);
        advance_round(round);
    }
}

/* Whether the answer holds the chosen version, which a later answer must not replace. */
static bool is_chosen(const struct round *round, const struct payload *answer)
{
    return round->read->is_chosen && answer != NULL &&
           dot_compare(leaderless_record_dot(payload_bytes(answer)), round->read->chosen.dot) == 0;
}

/* Stores the record from `from`, if it belongs to the version that this replica is known to
 * have. */
static void keep_answer(struct round *round, node_id from, struct bytes bytes, bool has_value)
{
    for (size_t i = 0; i < round->read->place_count; i++) {
        const struct read_place *place = &round->read->places[i];
        if (place->node != from || is_chosen(round, round->answers[i])) {
            continue;
        }
        const bool is_its = dot_compare(leaderless_record_dot(bytes), place->version.dot) == 0;
        if (is_its && (has_value || !place->has_value)) {
            round_set_answer(round, i, payload_copy_of(bytes));
        }
    }
}

/* Gives the answer to the write that asked, and to those that share its question. If it does not
 * hold for their keys, they ask again at once. */
static void answer_queries(struct round *round,
                           node_id from,
                           const struct leaderless_message *answer)
{
    const struct leaderless_shards *shards = round->shards;
    while (round != NULL) {
        const uint64_t next = round->next_sharer;
        if (answer->is_shared || round->number == answer->request) {
            round_take_query_answer(round, from, answer);
        } else if (round->past_stage == QUERY_ASKING) {
            round->past.due_at_ms = 0;
        }
        round->next_sharer = answer->is_shared ? next : 0;
        advance_round(round);
        round = next != 0 ? round_find(shards, next) : NULL;
    }
}

void rounds_answered(struct leaderless_shards *shards,
                     node_id from,
                     const struct leaderless_message *message)
{
    struct round *round = round_find(shards, message->request);
    if (round != NULL && message->is_cut) {
        replica_set_add(&round->cut, from);
    }
    if (round != NULL && round->is_write) {
        answer_queries(round, from, message);
        return;
    }
    if (round == NULL || !round->is_begun) {
        return;
    }
    struct leaderless_record record = {.is_head = true};
    if (message->record.size > 0) {
        record = leaderless_record_of(message->record);
    }
    if (round->level >= LEADERLESS_QUORUM &&
        leaderless_clock_is_refused(shards, record.version.dot.hlc)) {
        return; /* No quorum can hold that version yet, so the round asks another replica. */
    }
    struct crdt crdt = {0};
    if (record.is_merged) {
        (void)crdt_read(record.value, &crdt);
    }
    const struct read_answer answer = {
        .node = from,
        .number = message->number,
        .map_version = message->map_version,
        .applied = &message->applied,
        .version = record.version,
        .state = record.is_merged ? &crdt.seen : NULL,
        .has_value = !record.is_head,
    };
    if (read_round_answered(round->read, &answer) && message->record.size > 0) {
        keep_answer(round, from, message->record, !record.is_head);
    }
    advance_round(round);
}

void rounds_take_verdicts(struct leaderless_shards *shards,
                          node_id from,
                          const struct leaderless_message *message)
{
    struct reader r = reader_of(message->items);
    struct leaderless_verdict verdict;
    while (leaderless_verdict_next(&r, &verdict)) {
        struct round *round = round_find(shards, verdict.request);
        if (round != NULL && round->digest_stage == DIGEST_ASKING) {
            round_take_verdict(round, from, message->map_version, verdict.is_same);
            advance_round(round);
        }
    }
}

void rounds_leave(struct leaderless_shards *shards, group_id group, uint64_t sealed)
{
    struct rounds *rounds = shards->rounds;
    struct list left;
    list_init(&left);
    struct list *link = rounds->open.next;
    while (link != &rounds->open) {
        struct round *round = LIST_ITEM(link, struct round, link);
        link = link->next;
        if (round->request->group == group) {
            round->sealed = sealed;
            list_remove(&round->link);
            list_append(&left, &round->link);
        }
    }
    link = list_first(&left);
    while (link != NULL) {
        round_reroute(LIST_ITEM(link, struct round, link));
        link = list_first(&left);
    }
}

/* ---- time ---- */

void rounds_wake(struct leaderless_shards *shards)
{
    shards->rounds->look_at_ms = shards->ctx->now_ms;
}

static void advance_all(struct leaderless_shards *shards)
{
    struct rounds *rounds = shards->rounds;
    /* The list is detached first, because a round that still waits joins it again. */
    struct list due;
    list_take_all(&due, &rounds->open);
    struct list *link = list_first(&due);
    while (link != NULL) {
        list_remove(link);
        list_append(&rounds->open, link);
        advance_round(LIST_ITEM(link, struct round, link));
        link = list_first(&due);
    }
    rounds->look_at_ms = list_is_empty(&rounds->open) ? UINT64_MAX : shards->ctx->now_ms + LOOK_MS;
}

void rounds_turn(struct leaderless_shards *shards)
{
    struct rounds *rounds = shards->rounds;
    if (shards->ctx->now_ms >= rounds->look_at_ms) {
        advance_all(shards);
    }
    while (buf_size(&rounds->woken) > 0) {
        struct reader r = reader_of(buf_bytes(&rounds->woken));
        struct round *round = round_find(shards, read_u64(&r));
        buf_trim(&rounds->woken, sizeof(uint64_t));
        if (round != NULL && round->awaits_turn) {
            advance_round(round);
        }
    }
}

uint64_t rounds_deadline(const struct leaderless_shards *shards)
{
    return buf_size(&shards->rounds->woken) > 0 ? shards->ctx->now_ms : shards->rounds->look_at_ms;
}
