/* Sends the requests (*calls*) of a transaction to its shards, and records what their answers mean
 * for it.
 *
 * A transaction's *patience* is the time for which a shard keeps its locks without hearing from the
 * coordinator. A *transfer* moves a large collection between shards, in parts.
 */
#include "base/min_max.h"
#include "db/cross_shard/shard_commands.h"
#include "db/cross_shard/workspace_group.h"
#include "node/router/cross_shard/coordination.h"

#include <stdio.h>

/* A transfer asks for this multiple of the usual patience: an abort would lose all its parts. */
#define TRANSFER_PATIENCE_FACTOR 2
/* Parts grow while their bytes add less than 1/QUICK_STEP_SHARE of the usual patience to a step,
 * and shrink when they add more than all of it. */
#define QUICK_STEP_SHARE 3
/* Parts also shrink unless the node has room for this many copies of the transaction's rows. */
#define PART_COPIES 16

typedef void (*answer_fn)(void *owner, void *detail, const struct call_result *result);

static void conclude_call(struct coordination *transaction, enum verdict verdict)
{
    transaction->verdict = verdict > transaction->verdict ? verdict : transaction->verdict;
}

void coordination_fail(struct coordination *transaction, const char *prefix, const char *text)
{
    buf_clear(&transaction->error);
    reply_error(&transaction->error, prefix, "%s; nothing was done", text);
    conclude_call(transaction, VERDICT_FAIL);
}

void coordination_fail_too_big(struct coordination *transaction)
{
    const struct workspace *workspace = &transaction->workspace;
    if (workspace_writes_max(workspace) < CROSS_SHARD_MESSAGE_MAX) {
        char text[METER_REFUSAL_SIZE];
        (void)snprintf(text, sizeof text,
                       "within the memory budget a transaction across shards may read %zu KiB and "
                       "write %zu KiB",
                       workspace_bytes_max(workspace) / 1024,
                       workspace_writes_max(workspace) / 1024);
        coordination_fail(transaction, "TOOBIG", text);
        return;
    }
    coordination_fail(transaction, "TOOBIG",
                      "a transaction across shards may read 128 MiB, write 36 MiB and reply with "
                      "64 MiB");
}

/* A call that must be repeated until it succeeds may take all the time that is left. */
static void send_with_detail(struct coordination *transaction,
                             const struct workspace_shard *shard,
                             const struct request *request,
                             answer_fn done,
                             void *detail)
{
    const struct cross_shard_host *host = transaction->coordinator->host;
    const uint64_t now_ms = host->now_ms(host->context);
    const uint64_t deadline_ms = transaction->order.deadline_ms;
    const uint64_t left_ms = deadline_ms > now_ms ? deadline_ms - now_ms : 1;
    /* The patience of a write pause (LOCK_WRITES) includes its whole duration. Waiting that long
     * for one shard would block the writes of all others. */
    const uint32_t bound_ms =
        transaction->head.scope == LOCK_WRITES ? host->patience_ms : transaction->head.patience_ms;
    /* A home without a lock may be down, and the other shards' keys must not wait for it. */
    const bool may_give_up =
        !transaction->may_be_decided || (shard->skips_lock && !transaction->has_lost_answer);
    const bool is_bounded = may_give_up && bound_ms < left_ms;
    const struct shard_call call = {.group = shard->group,
                                    .keyspace = transaction->order.keyspace,
                                    .timeout_ms = is_bounded ? bound_ms : (uint32_t)left_ms,
                                    .token = transaction->token,
                                    .done = done,
                                    .owner = transaction,
                                    .detail = detail};
    transaction->open_count++;
    host->send(host->context, &call, request);
}

static void send(struct coordination *transaction,
                 struct workspace_shard *shard,
                 const struct request *request,
                 answer_fn done)
{
    send_with_detail(transaction, shard, request, done, shard);
}

static struct buf *begin_head(const struct coordination *transaction)
{
    buf_clear(&transaction->coordinator->head);
    return &transaction->coordinator->head;
}

static struct buf *begin_body(const struct coordination *transaction)
{
    buf_clear(&transaction->coordinator->body);
    return &transaction->coordinator->body;
}

/* ---- before the decision ---- */

static void take_abort(struct coordination *transaction, struct reader *r)
{
    struct coordinator *coordinator = transaction->coordinator;
    const uint64_t number = read_u64(r);
    coordinator->last_number =
        number > coordinator->last_number ? number : coordinator->last_number;
    if (transaction->head.round > 1 || transaction->may_be_decided) {
        transaction->head.patience_ms *= transaction->head.patience_ms < UINT32_MAX / 2 ? 2 : 1;
    }
    conclude_call(transaction, VERDICT_RESTART);
}

/* Handles any result but ANSWER_OK. */
static void take_setback(struct coordination *transaction,
                         struct workspace_shard *shard,
                         const struct call_result *result)
{
    const struct cross_shard_host *host = transaction->coordinator->host;
    struct reader r = reader_of(result->rest);
    if (result->outcome == CALL_REFUSED) {
        buf_clear(&transaction->error);
        buf_append(&transaction->error, result->rest);
        conclude_call(transaction, VERDICT_FAIL);
    } else if (result->outcome != CALL_ANSWERED) {
        transaction->unreached = shard->group;
        conclude_call(transaction, VERDICT_UNREACHED);
    } else if (result->answer == ANSWER_WAIT) {
        queue_note_place(transaction, shard, result->rest);
        workspace_unload(&transaction->workspace, shard);
        conclude_call(transaction, VERDICT_WAIT);
    } else if (result->answer == ANSWER_MOVED) {
        const uint64_t reshard = read_u64(&r);
        host->learn(host->context, shard->group, reshard, read_u16(&r));
        conclude_call(transaction, VERDICT_RESTART);
    } else if (result->answer == ANSWER_ABORTED) {
        take_abort(transaction, &r);
    } else if (result->answer == ANSWER_TOO_BIG) {
        coordination_fail(transaction, "TOOBIG",
                          "the row of one key and of its request id exceed 36 MiB");
    } else {
        conclude_call(transaction, VERDICT_RESTART);
    }
}

static bool is_ok(const struct call_result *result)
{
    return result->outcome == CALL_ANSWERED && result->answer == ANSWER_OK;
}

/* Whether an answer may be loaded into the workspace. If not, the reason is recorded in the
 * transaction. */
static bool may_load(struct coordination *transaction,
                     struct workspace_shard *shard,
                     const struct call_result *result)
{
    if (!is_ok(result)) {
        take_setback(transaction, shard, result);
    } else if (workspace_is_too_big(&transaction->workspace)) {
        coordination_fail_too_big(transaction);
    } else if (!coordination_has_room(transaction, result->rest.size)) {
        conclude_call(transaction, VERDICT_RESTART);
    } else {
        return true;
    }
    return false;
}

typedef bool (*load_fn)(struct workspace *, struct workspace_shard *, struct bytes answer);

static void take_answer(struct coordination *transaction,
                        struct workspace_shard *shard,
                        const struct call_result *result,
                        load_fn load)
{
    if (may_load(transaction, shard, result) &&
        !load(&transaction->workspace, shard, result->rest)) {
        conclude_call(transaction, VERDICT_RESTART);
    }
    coordination_answered(transaction);
}

void call_take_rows(void *transaction, void *shard, const struct call_result *result)
{
    take_answer(transaction, shard, result, workspace_load);
}

/* `lock` is an ACQUIRE, whose arguments are set here. */
static void send_lock(struct coordination *transaction,
                      struct workspace_shard *shard,
                      struct request lock,
                      struct bytes keys,
                      answer_fn done)
{
    struct coordinator *coordinator = transaction->coordinator;
    struct buf *head = begin_head(transaction);
    lock_head_write(head, &transaction->head);
    const size_t head_size = buf_size(head);
    buf_append_uint(head, shard->lock.needs_round ? ACQUIRE_YIELDS : 0, 1);
    shared_locks_choose(&transaction->shared, &coordinator->uses, shard->group, keys, head);
    const struct bytes both = buf_bytes(head);
    const struct bytes args[] = {bytes_of(both.data, head_size),
                                 bytes_of(both.data + head_size, both.size - head_size), keys};
    lock.args = args;
    lock.arg_count = 3;
    shard->lock.round = transaction->head.round;
    shard->lock.asked_ms = coordinator->host->now_ms(coordinator->host->context);
    shard->lock.needs_round = false;
    transaction->may_hold_locks = true;
    send(transaction, shard, &lock, done);
}

void call_for_rows(struct coordination *transaction, struct workspace_shard *shard)
{
    const struct workspace *workspace = &transaction->workspace;
    struct buf *body = begin_body(transaction);
    workspace_missing_keys(shard, body);
    const struct bytes keys = buf_bytes(body);
    if (keys.size > CROSS_SHARD_MESSAGE_MAX) {
        coordination_fail(transaction, "TOOBIG", "the keys of the transaction exceed 36 MiB");
        return;
    }
    struct request request = {.op = OP_READ_KEYS,
                              .a = workspace->detail,
                              .request_id = buf_bytes(&transaction->request_id),
                              .args = &keys,
                              .arg_count = 1};
    if (transaction->takes_locks) {
        /* A full keyspace must not refuse a transaction that adds data only to another one. */
        const bool may_grow = workspace->destination.keyspace != KEYSPACE_NONE
                                  ? shard == workspace->shards[0]
                                  : !shard->is_foreign;
        request.op = workspace->adds_data && may_grow ? OP_ACQUIRE : OP_ACQUIRE_TO_FREE;
        send_lock(transaction, shard, request, keys, call_take_rows);
    } else {
        send(transaction, shard, &request, call_take_rows);
    }
}

static void renewal_answered(void *owner, void *detail, const struct call_result *result)
{
    struct workspace_shard *shard = detail;
    if (is_ok(result)) {
        struct reader r = reader_of(result->rest);
        shard->state.stamp = shard_state_read(&r).stamp;
    } else if (result->outcome == CALL_ANSWERED && result->answer == ANSWER_WAIT) {
        conclude_call(owner, VERDICT_RESTART); /* An older transaction has taken the keys. */
    } else {
        take_setback(owner, shard, result);
    }
    coordination_answered(owner);
}

void call_to_renew(struct coordination *transaction, struct workspace_shard *shard)
{
    if (shard->is_loaded) {
        send_lock(transaction, shard,
                  (struct request){.op = OP_ACQUIRE_TO_FREE, .a = transaction->workspace.detail},
                  bytes_of_text(""), renewal_answered);
    }
}

static void pages_answered(void *owner, void *key, const struct call_result *result)
{
    struct coordination *transaction = owner;
    if (may_load(transaction, workspace_key_shard(key), result) &&
        !workspace_load_pages(&transaction->workspace, key, result->rest)) {
        conclude_call(transaction, VERDICT_RESTART);
    }
    coordination_answered(transaction);
}

void call_for_pages(struct coordination *transaction, struct workspace_shard *shard)
{
    if (shard->wanting == NULL) {
        return;
    }
    struct request request;
    struct bytes arg;
    workspace_ask_pages(&transaction->workspace, shard->wanting, &request, &arg,
                        begin_body(transaction));
    send_with_detail(transaction, shard, &request, pages_answered, shard->wanting);
}

static void listing_answered(void *owner, void *shard, const struct call_result *result)
{
    take_answer(owner, shard, result, workspace_load_listing);
}

void call_for_listing(struct coordination *transaction, struct workspace_shard *shard)
{
    struct request request;
    if (workspace_ask_listing(&transaction->workspace, shard, &request)) {
        send(transaction, shard, &request, listing_answered);
    }
}

static void validation_answered(void *owner, void *shard, const struct call_result *result)
{
    struct coordination *transaction = owner;
    const bool has_changed = result->outcome == CALL_ANSWERED && result->answer == ANSWER_CHANGED;
    if (has_changed && transaction->takes_locks) {
        transaction->workspace.has_watch_failed = true;
    } else if (!is_ok(result)) {
        take_setback(transaction, shard, result);
    }
    coordination_answered(transaction);
}

static void send_validation(struct coordination *transaction,
                            struct workspace_shard *shard,
                            struct request request)
{
    struct buf *head = begin_head(transaction);
    attempt_id_write(head, transaction->head.id);
    buf_append_uint(head, shard->state.reshard, 8);
    const struct bytes args[] = {buf_bytes(head), buf_bytes(&transaction->coordinator->body)};
    request.op = OP_VALIDATE;
    request.args = args;
    request.arg_count = 2;
    if (args[1].size > CROSS_SHARD_MESSAGE_MAX) {
        conclude_call(transaction, VERDICT_RESTART);
    } else if (args[1].size > 0) {
        send(transaction, shard, &request, validation_answered);
    }
}

void call_to_validate(struct coordination *transaction, struct workspace_shard *shard)
{
    const uint64_t earliest_ms = workspace_list_reads(shard, begin_body(transaction));
    send_validation(transaction, shard, (struct request){.a = (int64_t)earliest_ms});
}

static void ids_answered(void *owner, void *first, const struct call_result *result)
{
    struct coordination *transaction = owner;
    if (may_load(transaction, member_id_shard(first), result) &&
        !workspace_load_ids(first, result->rest)) {
        conclude_call(transaction, VERDICT_RESTART);
    }
    coordination_answered(transaction);
}

static void call_for_ids(struct coordination *transaction, const struct workspace_shard *shard)
{
    for (size_t at = 0;;) {
        struct request request;
        struct bytes arg;
        struct member_id *first = workspace_ask_ids(&transaction->workspace, shard, &at, &request,
                                                    &arg, begin_body(transaction));
        if (first == NULL) {
            return;
        }
        send_with_detail(transaction, shard, &request, ids_answered, first);
    }
}

void call_to_check_watches(struct coordination *transaction, struct workspace_shard *shard)
{
    call_for_ids(transaction, shard);
    workspace_ask_watches(&transaction->workspace, shard, begin_body(transaction));
    send_validation(transaction, shard, (struct request){.b = 1});
}

static void map_answered(void *owner, void *detail, const struct call_result *result)
{
    (void)detail;
    struct coordination *transaction = owner;
    struct reader r = reader_of(result->rest);
    struct reply_item version;
    if (!reply_read(&r, &version) || version.kind != REPLY_INTEGER) {
        coordination_fail(transaction, "CLUSTERDOWN",
                          "no majority confirms which databases the cluster map has");
    } else if ((uint64_t)version.integer > transaction->head.map_version) {
        conclude_call(transaction, VERDICT_RESTART);
    }
    coordination_answered(transaction);
}

void call_to_check_map(struct coordination *transaction)
{
    transaction->map_round = transaction->head.round;
    send_with_detail(transaction, &(struct workspace_shard){.group = CLUSTER_GROUP_ROOT},
                     &(struct request){.op = OP_MAP_VERSION}, map_answered, NULL);
}

/* ---- transfers of large collections ---- */

static uint64_t now_ms_of(const struct coordination *transaction)
{
    const struct cross_shard_host *host = transaction->coordinator->host;
    return host->now_ms(host->context);
}

/* Returns true if the answer is ANSWER_OK. If there was no answer, the next step repeats the
 * call. */
static bool has_succeeded(struct coordination *transaction,
                          struct workspace_shard *shard,
                          const struct call_result *result)
{
    transaction->transfer.answered_ms = now_ms_of(transaction);
    if (is_ok(result)) {
        return true;
    }
    if (result->outcome == CALL_ANSWERED || result->outcome == CALL_REFUSED) {
        take_setback(transaction, shard, result);
    }
    return false;
}

static void part_answered(void *owner, void *shard, const struct call_result *result)
{
    struct coordination *transaction = owner;
    if (has_succeeded(transaction, shard, result) &&
        !workspace_load_part(&transaction->workspace, result->rest)) {
        conclude_call(transaction, VERDICT_RESTART);
    }
    coordination_answered(transaction);
}

static void staging_answered(void *owner, void *shard, const struct call_result *result)
{
    struct coordination *transaction = owner;
    if (has_succeeded(transaction, shard, result)) {
        if (!workspace_note_staged(&transaction->workspace, result->rest)) {
            conclude_call(transaction, VERDICT_RESTART);
        }
        const uint64_t now_ms = now_ms_of(transaction);
        transaction->order.deadline_ms += now_ms - transaction->transfer.credited_ms;
        transaction->transfer.credited_ms = now_ms;
    }
    coordination_answered(transaction);
}

/* Smaller parts do not shorten the latency of busy or distant shards, so only the time for their
 * bytes decides their size. Latency counts towards the calls' timeout: parts stop growing when a
 * doubled one would take three quarters of it, and shrink when a step has reached it. */
static void resize_parts(struct coordination *transaction)
{
    const struct transfer_pace *pace = &transaction->transfer;
    const uint64_t took_ms = pace->answered_ms - pace->step_ms;
    const uint64_t bytes_ms = minus_u64(took_ms, pace->latency_ms);
    const uint32_t patience_ms = transaction->coordinator->host->patience_ms;
    const uint64_t safe_ms = (uint64_t)transaction->head.patience_ms / 4 * 3;
    if (bytes_ms > patience_ms || took_ms >= transaction->head.patience_ms ||
        !coordination_has_room(transaction, PART_COPIES * transaction->row_bytes)) {
        workspace_resize_parts(&transaction->workspace, false);
    } else if (bytes_ms < patience_ms / QUICK_STEP_SHARE && took_ms + bytes_ms < safe_ms) {
        workspace_resize_parts(&transaction->workspace, true);
    }
}

static void pace(struct coordination *transaction)
{
    struct transfer_pace *pace = &transaction->transfer;
    const uint64_t now_ms = now_ms_of(transaction);
    const uint32_t patience_ms = transaction->coordinator->host->patience_ms;
    if (pace->attempt != transaction->head.id.number) {
        *pace =
            (struct transfer_pace){.attempt = transaction->head.id.number, .credited_ms = now_ms};
        if (transaction->head.patience_ms < TRANSFER_PATIENCE_FACTOR * patience_ms) {
            transaction->head.patience_ms = TRANSFER_PATIENCE_FACTOR * patience_ms;
        }
    } else {
        resize_parts(transaction);
    }
    pace->step_ms = now_ms;
    pace->answered_ms = now_ms;
    pace->round = transaction->head.round;
}

void call_to_transfer(struct coordination *transaction)
{
    struct workspace *workspace = &transaction->workspace;
    struct buf *room = begin_head(transaction);
    struct request request;
    pace(transaction);
    attempt_id_write(room, transaction->head.id);
    struct bytes args[2] = {buf_bytes(room)};
    struct workspace_shard *shard = workspace_ask_to_stage(workspace, &request, args);
    if (shard != NULL) {
        send(transaction, shard, &request, staging_answered);
    }
    buf_clear(room);
    shard = workspace_ask_part(workspace, &request, args, room);
    if (shard != NULL) {
        send(transaction, shard, &request, part_answered);
    }
}

/* ---- the decision ---- */

static struct bytes outcome_head(const struct coordination *transaction, hlc_time stamp)
{
    struct buf *head = begin_head(transaction);
    attempt_id_write(head, transaction->head.id);
    buf_append_uint(head, stamp, 8);
    return buf_bytes(head);
}

static bool sends_commands(const struct coordination *transaction)
{
    return transaction->workspace.detail == ROWS_NONE;
}

/* An entry evicts old request ids only if it carries one, which must be the oldest that it adds. */
static struct bytes id_for(const struct coordination *transaction,
                           const struct workspace_shard *shard)
{
    return sends_commands(transaction) ? shard->oldest_id : buf_bytes(&transaction->request_id);
}

static void decision_answered(void *owner, void *shard, const struct call_result *result)
{
    struct coordination *transaction = owner;
    const bool is_answered = result->outcome == CALL_ANSWERED;
    const bool is_aborted =
        is_answered && (result->answer == ANSWER_ABORTED || result->answer == ANSWER_MALFORMED);
    const bool is_refused = !is_answered && result->outcome != CALL_IN_DOUBT;
    if (is_answered && result->answer == ANSWER_CHANGED) {
        workspace_unload(&transaction->workspace, shard); /* The home must be locked after all. */
        transaction->may_be_decided = false;
    } else if (is_aborted || (is_refused && !transaction->has_lost_answer)) {
        take_setback(transaction, shard, result);
        transaction->may_be_decided = false;
    } else if (!is_ok(result)) {
        transaction->has_lost_answer = true;
        conclude_call(transaction, is_answered ? VERDICT_FAIL : VERDICT_WAIT);
    } else if (sends_commands(transaction)) {
        workspace_take_replies(&transaction->workspace, shard, result->rest);
    } else if (result->rest.size > 0) {
        struct reader r = reader_of(result->rest);
        transaction->decided_at = read_u64(&r);
    }
    coordination_answered(transaction);
}

void call_to_decide(struct coordination *transaction)
{
    const struct workspace *workspace = &transaction->workspace;
    struct workspace_shard *home = workspace->shards[0];
    struct buf *deliveries = begin_body(transaction);
    const struct cross_shard_host *host = transaction->coordinator->host;
    buf_append_uint(deliveries, host->map_version(host->context), 8);
    for (size_t i = 1; i < workspace->shard_count; i++) {
        const struct workspace_shard *shard = workspace->shards[i];
        delivery_write(deliveries, &(struct delivery){shard->group, shard->state.stamp,
                                                      buf_bytes(&shard->writes)});
    }
    const struct bytes args[] = {outcome_head(transaction, home->state.stamp),
                                 buf_bytes(&home->writes), buf_bytes(deliveries)};
    transaction->may_be_decided = true;
    send(transaction, home,
         &(struct request){.op = sends_commands(transaction) ? OP_DECIDE_COMMANDS : OP_DECIDE,
                           .a = home->skips_lock && transaction->has_lost_answer,
                           .b = home->skips_lock ? transaction->head.patience_ms : 0,
                           .request_id = id_for(transaction, home),
                           .args = args,
                           .arg_count = 3},
         decision_answered);
}

static void commit_answered(void *owner, void *shard, const struct call_result *result)
{
    struct coordination *transaction = owner;
    if (is_ok(result)) {
        if (sends_commands(transaction)) {
            workspace_take_replies(&transaction->workspace, shard, result->rest);
        }
        workspace_unload(&transaction->workspace, shard);
    } else {
        conclude_call(transaction, VERDICT_WAIT);
    }
    coordination_answered(transaction);
}

void call_to_commit(struct coordination *transaction, struct workspace_shard *shard)
{
    const struct bytes args[] = {outcome_head(transaction, shard->state.stamp),
                                 buf_bytes(&shard->writes)};
    send(transaction, shard,
         &(struct request){.op = OP_COMMIT,
                           .a = (int64_t)transaction->decided_at,
                           .b = transaction->decided_at != 0 ? transaction->head.home : 0,
                           .request_id = id_for(transaction, shard),
                           .args = args,
                           .arg_count = 2},
         commit_answered);
}

void call_to_release(struct coordination *transaction, const struct workspace_shard *shard)
{
    const struct cross_shard_host *host = transaction->coordinator->host;
    const struct bytes args[] = {outcome_head(transaction, 0), bytes_of("", 0)};
    host->send(host->context,
               &(struct shard_call){.group = shard->group, .timeout_ms = host->patience_ms},
               &(struct request){.op = OP_COMMIT, .args = args, .arg_count = 2});
}
