#include "node/router/cross_shard/adapter.h"

#include "base/inline.h"
#include "base/os/heap.h"
#include "db/command.h"
#include "db/cross_shard/workspace_group.h"
#include "db/transaction.h"
#include "node/context/context.h"
#include "node/context/payload.h"
#include "node/groups/groups.h"
#include "node/links/cluster_clock.h"
#include "node/raft/apply/memory_limits.h"
#include "node/raft/eviction/write_gate.h"
#include "node/raft/stall_keepalive.h"
#include "node/router/cross_shard/grouping.h"
#include "node/router/cross_shard/lock_recovery.h"
#include "node/router/cross_shard/pause.h"
#include "node/router/cross_shard/pipeline_groups.h"
#include "node/router/key_stats/key_stats.h"
#include "node/router/request/moved_keys.h"
#include "node/router/request/origin.h"
#include "node/router/request/request_body.h"
#include "node/router/request/restore_guard.h"
#include "node/router/request/router_state.h"
#include "node/router/scripts/long_scripts.h"
#include "node/router/scripts/scripting.h"
#include "node/router/write/quota.h"

struct cross_shard {
    struct router *router;
    struct cross_shard_host host;
    struct key_history history;
    struct coordinator *coordinator; /* Owned. */
    struct grouping *grouping;       /* Owned. */
    bool is_stopping;
    struct lock_recovery recovery;
    struct workspace_scratch scratch;
};

struct call {
    struct node_request request;
    struct shard_call asked;
    struct router *router;
};

/* ---- the host: time and requests ---- */

static uint64_t now_ms(void *context)
{
    struct router *router = context;
    router->ctx->now_ms = router->ctx->env->monotonic_ms(router->ctx->env->context);
    return router->ctx->now_ms;
}

static uint64_t wall_ms(void *context)
{
    struct router *router = context;
    return cluster_clock_now(router->links);
}

static uint64_t process(void *context)
{
    struct router *router = context;
    return origin_process(router->ctx);
}

/* Classifies an error reply. A refusal that comes long before the call's deadline is about the
 * request itself (a full disk, for example), unless the shard no longer exists. */
static enum call_outcome outcome_of_error(const struct call *call)
{
    const struct node_context *ctx = call->router->ctx;
    if (call->request.error == ERROR_OUTCOMEUNKNOWN) {
        return CALL_IN_DOUBT;
    }
    const bool is_prompt = ctx->now_ms + call->asked.timeout_ms / 2 < call->request.deadline_ms;
    return is_prompt && cluster_map_shard(ctx->view.map, call->asked.group) != NULL
               ? CALL_REFUSED
               : CALL_UNREACHED;
}

static void call_done(struct node_request *request, struct bytes reply)
{
    struct call *call = LIST_ITEM(request, struct call, request);
    struct reader r = reader_of(reply);
    struct reply_item item = {0};
    struct call_result result = {.outcome = CALL_ANSWERED, .rest = reply};
    if (reply_read(&r, &item) && item.kind == REPLY_BULK && item.bytes.size > 0) {
        const uint8_t answer = item.bytes.data[0];
        result.answer = answer < ANSWER_MALFORMED ? (enum shard_answer)answer : ANSWER_MALFORMED;
        result.rest = bytes_of(item.bytes.data + 1, item.bytes.size - 1);
    } else {
        result.outcome = outcome_of_error(call);
    }
    if (call->asked.done != NULL) {
        call->asked.done(call->asked.owner, call->asked.detail, &result);
    }
    heap_free(call);
}

static void send(void *context, const struct shard_call *asked, const struct request *request)
{
    struct call *call = heap_alloc(sizeof *call);
    call->router = context;
    call->asked = *asked;
    call->request.request = *request;
    call->request.request.keyspace = asked->keyspace;
    shard_request_mark(&call->request.request);
    call->request.timeout_ms = asked->timeout_ms;
    call->request.token = asked->token;
    call->request.done = call_done;
    request_submit_queued(call->router, &call->request, asked->group);
}

static bool is_busy(void *context, group_id group)
{
    const struct router *router = context;
    return stall_holds_up_group(router->groups, group);
}

static bool has_busy_leader(void *context, group_id group)
{
    const struct router *router = context;
    return stall_holds_up_leader(router->groups, group);
}

/* ---- the host: the map ---- */

static uint64_t map_version(void *context)
{
    const struct router *router = context;
    return router->ctx->view.map->version;
}

static const struct cluster_keyspace *keyspace(void *context, keyspace_id id)
{
    struct router *router = context;
    return node_keyspace(router->ctx, id);
}

static bool is_closed(void *router, keyspace_id id, struct buf *out_error)
{
    char text[RESTORE_MARK_TEXT_SIZE];
    if (!restore_guard_is_needed(router) || !restore_guard_closes(router, id, text)) {
        return false;
    }
    buf_clear(out_error);
    reply_error(out_error, "LOADING", "%s", text);
    return true;
}

static group_id locate(void *context, keyspace_id id, struct bytes key)
{
    struct router *router = context;
    return node_group_of_key(router->ctx, id, key);
}

static const struct placement *placement(void *context, keyspace_id id)
{
    const struct router *router = context;
    return view_placement(&router->ctx->view, id);
}

static bool next_shard(void *context, keyspace_id id, size_t *at, group_id *out_group)
{
    const struct router *router = context;
    const struct cluster_map *map = router->ctx->view.map;
    while (*at < map->shard_count) {
        const struct cluster_shard *shard = &map->shards[(*at)++];
        if (id == KEYSPACE_NONE ? !cluster_shard_is_leaderless(map, shard)
                                : shard->keyspace == id) {
            *out_group = shard->group;
            return true;
        }
    }
    return false;
}

static keyspace_id next_database(void *context, size_t *at)
{
    const struct router *router = context;
    const struct cluster_map *map = router->ctx->view.map;
    while (*at < map->keyspace_count) {
        const struct cluster_keyspace *database = &map->keyspaces[(*at)++];
        if (database->engine == CLUSTER_ENGINE_RAFT && database->number != CLUSTER_NUMBER_NONE &&
            restore_mark_find(map, database) == NULL) {
            return database->id;
        }
    }
    return KEYSPACE_NONE;
}

static bool is_gone(void *context, group_id group, uint64_t version)
{
    const struct router *router = context;
    return router->ctx->view.map->version >= version &&
           cluster_map_shard(router->ctx->view.map, group) == NULL;
}

static void learn(void *context, group_id group, uint64_t reshard, uint16_t passed)
{
    struct router *router = context;
    view_learn(&router->ctx->view, group, reshard, passed);
}

/* ---- the host: state ---- */

static bool run(void *context, keyspace_id id, struct workspace *workspace, enum run_result *out)
{
    struct router *router = context;
    struct workspace_scratch *scratch = &router->cross_shard->scratch;
    for (size_t i = 0; i < workspace->shard_count; i++) {
        workspace->shards_memory_max =
            min_nonzero(workspace->shards_memory_max,
                        memory_limit_of_shard(router->groups, workspace->shards[i]->group));
    }
    workspace->is_out_of_memory = write_gate_is_out_of_memory(
        router->groups,
        workspace->destination.keyspace != KEYSPACE_NONE ? workspace->destination.keyspace : id);
    workspace->has_tiny_parts = router->ctx->options.purge_max > 0;
    if (!(workspace->has_script ? scripting_run_in : long_scripts_run_commands_in)(
            router, id, workspace, scratch, out)) {
        return false;
    }
    if (workspace->group != NULL && workspace->group->must_rerun) {
        workspace->group->must_rerun = false;
        return false;
    }
    return true;
}

static struct machine *machine_if_led(struct replica *replica)
{
    const bool leads =
        replica != NULL && replica->raft.role == RAFT_LEADER && replica_is_usable(replica);
    return leads ? &replica->machine : NULL;
}

static struct machine *next_led(void *context, size_t *at)
{
    struct router *router = context;
    struct machine *machine = NULL;
    while (machine == NULL && *at < groups_replica_count(router->groups)) {
        machine = machine_if_led(groups_replica_at(router->groups, (*at)++));
    }
    return machine;
}

static struct machine *led(void *context, group_id group)
{
    struct router *router = context;
    return machine_if_led(groups_replica(router->groups, group));
}

static void judge_read(void *context, int err)
{
    struct router *router = context;
    node_check_read(router->ctx, err);
}

static bool may_have_changed(void *context, group_id group, struct bytes list, bool counts_flush)
{
    struct router *router = context;
    const struct replica *replica = groups_replica(router->groups, group);
    struct buf keys = {0};
    bool has_changed = replica == NULL;
    for (struct reader r = reader_of(list); !has_changed && reader_left(&r) > 0;) {
        struct absent_key key = {.since = read_u64(&r)};
        key.key = read_sized(&r);
        buf_append(&keys, bytes_of(&key, sizeof key));
        has_changed = (counts_flush && replica->changes.flushed > key.since) ||
                      key.since > replica->machine.meta.applied_index;
    }
    has_changed =
        has_changed || changes_may_have_touched(replica, (struct absent_key *)(void *)keys.data,
                                                buf_size(&keys) / sizeof(struct absent_key));
    buf_deinit(&keys);
    return has_changed;
}

/* ---- life cycle ---- */

static const struct pipeline_source *pipeline_source(void);

struct cross_shard *cross_shard_new(struct router *router)
{
    struct cross_shard *cross_shard = heap_alloc(sizeof *cross_shard);
    cross_shard->router = router;
    cross_shard->host = (struct cross_shard_host){
        .context = router,
        .args = router->ctx->args,
        .caches = router->ctx->shared.caches,
        .memory = router->ctx->shared.memory.limit != 0 ? &router->ctx->shared.memory : NULL,
        .patience_ms = 2 * router->ctx->options.election_max_ms,
        .decision_keep_ms = 2 * router->ctx->options.request_timeout_ms,
        .run_ms_max = 4 * script_time_limit_ms(router->ctx),
        .now_ms = now_ms,
        .wall_ms = wall_ms,
        .process = process,
        .send = send,
        .is_busy = is_busy,
        .has_busy_leader = has_busy_leader,
        .map_version = map_version,
        .keyspace = keyspace,
        .is_closed = is_closed,
        .locate = locate,
        .placement = placement,
        .next_shard = next_shard,
        .next_database = next_database,
        .is_gone = is_gone,
        .learn = learn,
        .run = run,
        .history = &cross_shard->history,
        .abandon = long_scripts_abandon,
        .next_led = next_led,
        .led = led,
        .judge_read = judge_read};
    cross_shard->history = (struct key_history){.may_have_changed = may_have_changed,
                                                .context = router,
                                                .note_conflict = key_stats_note_conflict};
    router->ctx->shared.history = &cross_shard->history;
    cross_shard->coordinator = coordinator_new(&cross_shard->host);
    cross_shard->grouping =
        grouping_new(cross_shard->coordinator, &cross_shard->host, pipeline_source());
    cross_shard->recovery.host = &cross_shard->host;
    return cross_shard;
}

void cross_shard_stop(struct cross_shard *cross_shard)
{
    cross_shard->is_stopping = true;
    grouping_stop(cross_shard->grouping);
    coordinator_stop(cross_shard->coordinator);
}

void cross_shard_free(struct cross_shard *cross_shard)
{
    cross_shard_stop(cross_shard);
    coordinator_free(cross_shard->coordinator);
    grouping_free(cross_shard->grouping);
    workspace_scratch_deinit(&cross_shard->scratch);
    heap_free(cross_shard);
}

void cross_shard_turn(struct cross_shard *cross_shard)
{
    if (cross_shard_deadline(cross_shard) <= cross_shard->router->ctx->now_ms) {
        grouping_turn(cross_shard->grouping);
        coordinator_turn(cross_shard->coordinator);
        lock_recovery_turn(&cross_shard->recovery);
    }
}

uint64_t cross_shard_deadline(const struct cross_shard *cross_shard)
{
    const uint64_t step_ms = coordinator_deadline(cross_shard->coordinator);
    const uint64_t look_ms = lock_recovery_deadline(&cross_shard->recovery);
    const uint64_t start_ms = grouping_deadline(cross_shard->grouping);
    const uint64_t due_ms = step_ms < look_ms ? step_ms : look_ms;
    return start_ms < due_ms ? start_ms : due_ms;
}

void cross_shard_check(const struct cross_shard *cross_shard)
{
    coordinator_check(cross_shard->coordinator);
    grouping_check(cross_shard->grouping);
}

void cross_shard_watch(struct cross_shard *cross_shard)
{
    lock_recovery_watch(&cross_shard->recovery);
}

struct cross_shard_stats node_cross_shard_stats(const struct router *router)
{
    const struct cross_shard *cross_shard = router->cross_shard;
    struct cross_shard_stats stats = *coordinator_stats(cross_shard->coordinator);
    stats.recovered = cross_shard->recovery.count;
    grouping_add_stats(cross_shard->grouping, &stats);
    return stats;
}

/* ---- which requests ---- */

struct spread {
    const struct router *router;
    keyspace_id keyspace;
    group_id group; /* Group of the keys so far; 0 = there was no key. */
};

static bool is_in_same_shard(void *context, struct bytes key)
{
    struct spread *spread = context;
    const group_id group = node_group_of_key(spread->router->ctx, spread->keyspace, key);
    const bool is_same = spread->group == 0 || spread->group == group;
    spread->group = group;
    return is_same;
}

/* Whether the request is about keys and may be part of a transaction. A `local` or `causal` read of
 * several keys promises no snapshot, and is split instead. The slot rule does not apply to MSET,
 * DEL, MGET and EXISTS. */
static bool can_run_across(const struct node_context *ctx, const struct request *request)
{
    const uint64_t flags = op_infos[request->op].flags;
    const bool is_weak_read = request_splits(request) && !op_writes(request->op) &&
                              (request->level == LEVEL_LOCAL || request->level == LEVEL_CAUSAL);
    const bool is_about_keys = (flags & COMMAND_MAY_HAVE_SCRIPT) != 0 ||
                               ((flags & COMMAND_IN_MULTI) == 0 && transaction_takes(request->op));
    return is_about_keys && !is_weak_read &&
           (request_splits(request)
                ? !keyspace_is_leaderless(ctx, request->keyspace)
                : keyspace_crosses_shards(node_keyspace(ctx, request->keyspace)));
}

/* Whether a request can run only as a transaction, because one shard alone would answer it wrongly
 * and it cannot be split: it has a SORT with patterns, or a command on all keys inside MULTI. */
static bool is_only_way(const struct node_context *ctx, const struct request *request)
{
    const bool may_reach = request->op == OP_EXEC || request->a == SORT_READS_ANY_KEY;
    return may_reach && !op_has(request->op, COMMAND_IN_MULTI) &&
           request_may_reach_all_keys(request, ctx->args);
}

bool cross_shard_is_needed(const struct router *router, const struct request *request)
{
    /* Only a lock on a whole shard finds out that this node's map lacks some shards. */
    if (request->op == command_rows[CMD_FLUSHDB].op) {
        return true;
    }
    if (!keyspace_has_several_shards(node_keyspace(router->ctx, request->keyspace))) {
        return false;
    }
    struct spread spread = {router, request->keyspace, 0};
    return is_only_way(router->ctx, request) ||
           (can_run_across(router->ctx, request) &&
            !request_all_keys(request, router->ctx->args, REQUEST_ARGS_MAX, is_in_same_shard,
                              &spread));
}

bool cross_shard_can_take(const struct node_context *ctx, const struct node_request *request)
{
    return ctx->has_real_map &&
           (request->group == GROUP_SEVERAL ||
            (!request->is_part && can_run_across(ctx, &request->request))) &&
           node_keyspace(ctx, request->request.keyspace) != NULL;
}

/* ---- requests ---- */

static void transaction_done(void *owner, const struct transaction_end *end)
{
    struct node_request *request = owner;
    struct router *router = end->context;
    const bool is_lost_read = end->outcome == TRANSACTION_IN_DOUBT && !request_is_write(request);
    struct buf error = {0};
    if (is_lost_read) {
        reply_error(&error, "TRYAGAIN", "a shard did not answer in time; nothing was done");
    } else if (end->outcome == TRANSACTION_REFUSED && request->maybe_executed) {
        reply_error(&error, "OUTCOMEUNKNOWN",
                    "- an earlier try of the write may or may not take effect");
    }
    const struct bytes reply = buf_size(&error) > 0 ? buf_bytes(&error) : end->reply;
    if (request->token != NULL) {
        token_merge(request->token, end->token);
    }
    request->group = end->home;
    request->decided_in = end->decided_in;
    request->decided_at = end->decided_at;
    request_times_add(&request->times, &end->times);
    request->version = (struct dot){end->version, ORIGIN_RAFT};
    request->refused =
        is_lost_read || (end->outcome == TRANSACTION_REFUSED && !request->maybe_executed);
    const enum error_code code = reply_error_code(reply);
    quota_note_error(router,
                     request->destination != KEYSPACE_NONE ? request->destination
                                                           : request->request.keyspace,
                     code);
    request_body_release(request);
    lanes_end_transaction(router, request, error_outcome(code), end->attempt);
    request_answer(request, code, reply);
    buf_deinit(&error);
}

static uint32_t transaction_delayed(void *router, void *owner, enum transaction_delay delay)
{
    struct node_request *request = owner;
    const uint32_t before_ms = request->extended_ms;
    switch (delay) {
    case DELAY_ADVANCED: return request_advance_in_queue(router, request);
    case DELAY_BUSY: return request_wait_for_busy_node(router, request);
    case DELAY_IN_DOUBT: return request_await_outcome(router, request);
    case DELAY_PAUSED: request_wait_for_pause(router, request); break;
    }
    return request->extended_ms - before_ms;
}

static void transaction_stamped(void *owner, group_id shard, hlc_time version)
{
    struct node_request *request = owner;
    request->stamped(request, shard, version);
}

static struct member_order order_of(const struct node_context *ctx, struct node_request *request)
{
    const struct bytes encoded = payload_bytes(request_body_payload(request));
    return (struct member_order){
        .order = {.keyspace = node_keyspace(ctx, request->request.keyspace)->id,
                  .destination = request->destination,
                  .flushes_all = request->flushes_all,
                  .request = encoded,
                  .request_id = request->request.request_id,
                  .deadline_ms = request->deadline_ms,
                  .token = request->token,
                  .slots = request->slots,
                  .is_guarded = request->is_guarded,
                  .done = transaction_done,
                  .delayed = transaction_delayed,
                  .stamped = request->stamped != NULL ? transaction_stamped : NULL,
                  .owner = request},
        .decoded = &request->request,
        .renewal_ms = request->timeout_ms == 0 ? ctx->options.request_timeout_ms : 0,
        .kind = request->order.group,
        .shows_version = request_shows_version(request),
        .has_undeclared_keys = request->turned_away > 0,
        .halts = request->pipeline != NULL && request->pipeline->on_error != ON_ERROR_CONTINUE};
}

static void cancel_transaction(struct router *router, struct node_request *request)
{
    struct member *member = request->work.state;
    request_body_release(request);
    if (member != NULL) {
        grouping_cancel(router->cross_shard->grouping, member);
    } else {
        coordinator_cancel(router->cross_shard->coordinator, request);
    }
}

static bool is_full(const struct cross_shard *cross_shard)
{
    return coordinator_bytes(cross_shard->coordinator) + grouping_bytes(cross_shard->grouping) >
           WAITING_BYTES_MAX;
}

void cross_shard_take(struct cross_shard *cross_shard, struct node_request *request)
{
    struct router *router = cross_shard->router;
    if (cross_shard->is_stopping) {
        request_refuse(router, request, ERROR_CLUSTERDOWN,
                       "this node is stopping; nothing was done");
        return;
    }
    if (is_full(cross_shard)) {
        request_refuse(router, request, ERROR_BUSY,
                       "too many transactions are in flight on this node");
        return;
    }
    if (!request_is_well_formed(&request->request, router->ctx->args)) {
        request_refuse(router, request, ERROR_ERR, "this request is malformed; nothing was done");
        return;
    }
    struct member_order order = order_of(router->ctx, request);
    struct member *member = request_may_be_member(router->ctx, request, request->order.group)
                                ? grouping_begin(cross_shard->grouping, &order)
                                : NULL;
    if (member == NULL) {
        coordinator_begin(cross_shard->coordinator, &order.order);
    }
    request_enter_transaction(router, request, member, cancel_transaction);
    if (request->order.group == PIPELINE_NO_GROUP) { /* Otherwise it may be given back. */
        request_body_release(request);
    }
}

Q_NOINLINE void cross_shard_route(struct router *router, struct node_request *request)
{
    const struct node_context *ctx = router->ctx;
    if (lanes_take_back(router, request)) {
        return;
    }
    if (view_placement(&ctx->view, request->request.keyspace) == NULL) {
        request_refuse_gone(router, request);
    } else if (!ctx->booted || (!ctx->has_real_map && request_is_write(request))) {
        request->turned_away++; /* Wait until the cluster's map is known. */
        request_retry_later(router, request);
    } else if (cross_shard_can_take(ctx, request)) {
        cross_shard_take(router->cross_shard, request);
    } else {
        request_hand_over(router, request, DISPATCH_REGROUP);
    }
}

/* ---- pipelines ---- */

bool cross_shard_lead_group(struct router *router, struct node_request *request)
{
    const struct node_context *ctx = router->ctx;
    if (request->order.previous != NULL || request->order.next == NULL) {
        return false;
    }
    const bool has_left_group =
        request->order.group != PIPELINE_NO_GROUP && request->order.starts_alone;
    request->order.group = has_left_group ? PIPELINE_NO_GROUP : pipeline_group_plan(ctx, request);
    if (request->order.group != PIPELINE_NO_GROUP && cross_shard_can_take(ctx, request) &&
        !router->cross_shard->is_stopping && !is_full(router->cross_shard)) {
        cross_shard_take(router->cross_shard, request);
        return true;
    }
    request->order.group = PIPELINE_NO_GROUP;
    return false;
}

static bool peek_follower(void *context, void *owner, struct member_order *out_next)
{
    const struct router *router = context;
    const struct node_context *ctx = router->ctx;
    const struct node_request *request = owner;
    struct node_request *next = lanes_successor(request);
    if (next == NULL || !pipeline_group_takes(ctx, request, next) ||
        !cross_shard_can_take(ctx, next) || is_full(router->cross_shard) ||
        !request_is_well_formed(&next->request, ctx->args)) {
        return false;
    }
    next->order.group = request->order.group;
    *out_next = order_of(ctx, next);
    return true;
}

static void take_follower(void *router, void *request, struct member *member)
{
    request_enter_transaction(router, request, member, cancel_transaction);
}

static void give_back_follower(void *router, void *owner, bool may_follow_again)
{
    struct node_request *request = owner;
    request->order.starts_alone = !may_follow_again;
    lanes_hold_again(router, request);
}

static const struct pipeline_source *pipeline_source(void)
{
    static const struct pipeline_source SOURCE = {peek_follower, take_follower, give_back_follower};
    return &SOURCE;
}

/* ---- pauses ---- */

#define PAUSE_MS_PER_SHARD 5

static void pause_done(void *owner, const struct transaction_end *end)
{
    struct write_pause *pause = owner;
    struct reader r = reader_of(end->reply);
    struct reply_item item = {0};
    pause->is_held = end->outcome == TRANSACTION_DONE && reply_read(&r, &item);
    pause->is_busy = pause->number == 0 && reply_outcome_of(end->reply) == REPLY_OUTCOME_TRY_AGAIN;
    pause->number = (uint64_t)item.integer;
    pause->done(pause);
}

void node_pause_begin(struct router *router,
                      struct write_pause *pause,
                      keyspace_id id,
                      uint32_t limit_ms)
{
    coordinator_pause(router->cross_shard->coordinator,
                      &(struct transaction_order){.keyspace = id,
                                                  .deadline_ms = now_ms(router) + limit_ms,
                                                  .done = pause_done,
                                                  .owner = pause});
}

uint32_t node_brief_pause_ms(const struct router *router, keyspace_id id)
{
    const struct cluster_keyspace *paused = node_keyspace(router->ctx, id);
    const size_t shard_count = paused != NULL ? cluster_keyspace_shards(paused) : 0;
    return 2 * router->ctx->options.election_max_ms + (uint32_t)shard_count * PAUSE_MS_PER_SHARD;
}

void node_pause_end(struct router *router, struct write_pause *pause)
{
    pause->is_held = false;
    if (!coordinator_resume(router->cross_shard->coordinator, pause->number, pause_done, pause)) {
        pause->done(pause);
    }
}

void node_pause_cancel(struct router *router, struct write_pause *pause)
{
    if (pause->is_held) {
        /* A pause that has ended by itself is not found. */
        (void)coordinator_resume(router->cross_shard->coordinator, pause->number, pause_done,
                                 pause);
    }
    coordinator_cancel(router->cross_shard->coordinator, pause);
}
