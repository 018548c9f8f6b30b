/* The state machine of one transaction across shards: what it does next, given the answers to its
 * last step.
 *
 * A transaction's *patience* is the time for which a shard keeps its locks without a *renewal*, a
 * repeated request for them. A *pause* is a transaction that only blocks writes, for a backup.
 * Memory is obtained by a *claim* on the node's memory ledger.
 */
#include "base/check.h"
#include "base/min_max.h"
#include "db/cross_shard/shard_commands.h"
#include "db/cross_shard/workspace_group.h"
#include "node/router/cross_shard/coordination.h"

/* Longest delay between two attempts. */
#define PAUSE_MS_MAX 50
/* Delay before a DECIDE or a COMMIT is repeated. */
#define REPEAT_MS 10
/* After a group of commands has waited for a lock outside its home, later ones lock their homes at
 * once for this long. */
#define CONTENDED_MS 100
/* After this many rounds that found new keys, a timeout is attributed to them. */
#define KEY_ROUNDS_MANY 16
/* Waiting for memory extends a deadline as far as a script may, and by at least this much. This
 * allowance is separate from the one for stalled shards (DELAY_BUSY), because the same compactions
 * would use up both. */
#define MEMORY_WAIT_MS 20000
/* The longest time for which a transaction's memory grant holds a compaction back. */
#define HOLD_COMPACTION_MS 500
/* A transaction with many rows gets this multiple of the usual patience. While the caches are
 * small, renewals wait for flushes, and an abort would lose all its rows. */
#define LARGE_PATIENCE_FACTOR 8
/* After a renewal of this length, the next one may outlast a claim for memory. */
#define SLOW_RENEWAL_MS (LEDGER_LAPSE_TICKS * LEDGER_TICK_MS / 2)
/* The longest delay of a renewal. It is added to the patience, so locks outlive a crashed
 * coordinator by as much more. Each restart after an abort may double that (calls.c). */
#define RENEWAL_DELAY_MS_MAX 20000

static uint64_t now_ms_of(const struct coordination *transaction)
{
    const struct cross_shard_host *host = transaction->coordinator->host;
    return host->now_ms(host->context);
}

static bool is_late(const struct coordination *transaction)
{
    return now_ms_of(transaction) >= transaction->order.deadline_ms;
}

static bool is_pause(const struct coordination *transaction)
{
    return transaction->head.scope == LOCK_WRITES;
}

/* Whole shards cannot be locked while keys move between them. The keyspace must exist. */
static bool waits_for_reshard(const struct coordination *transaction)
{
    return transaction->phase == PHASE_NEW && reach_is_resharded(transaction);
}

/* A transaction whose keys have turned out to be in one shard is left out of the statistics. */
static bool crosses_shards(const struct coordination *transaction)
{
    return transaction->workspace.shard_count != 1;
}

/* ---- completion ---- */

static void release_locks(struct coordination *transaction)
{
    Q_CHECK(!transaction->may_be_decided);
    for (size_t i = 0; transaction->may_hold_locks && i < transaction->workspace.shard_count; i++) {
        call_to_release(transaction, transaction->workspace.shards[i]);
    }
    transaction->may_hold_locks = false;
}

static void end_transaction(struct coordination *transaction, enum transaction_outcome outcome)
{
    struct cross_shard_stats *stats = &transaction->coordinator->stats;
    const bool is_done = outcome == TRANSACTION_DONE;
    if (!is_pause(transaction) && crosses_shards(transaction) && transaction->order.group == NULL) {
        ++*(!is_done                   ? &stats->failed
            : transaction->takes_locks ? &stats->committed
                                       : &stats->read);
    }
    coordination_answer(transaction, outcome,
                        buf_bytes(is_done ? &transaction->workspace.reply : &transaction->error));
    coordination_free(transaction);
}

static void refuse_transaction(struct coordination *transaction)
{
    release_locks(transaction);
    end_transaction(transaction, TRANSACTION_REFUSED);
}

/* After a long wait for locks, a healthy shard may be unreached only because no time was left. */
static bool was_held_up_by_locks(const struct coordination *transaction)
{
    const uint32_t *ms = transaction->times.ms;
    return (transaction->unreached == 0 && transaction->phase == PHASE_QUEUED) ||
           ms[TIME_LOCK] > 4 * (uint64_t)ms[TIME_LEADER] + PAUSE_MS_MAX;
}

static void abandon_transaction(struct coordination *transaction)
{
    const struct cross_shard_host *host = transaction->coordinator->host;
    if (waits_for_reshard(transaction)) {
        coordination_fail(transaction, "TRYAGAIN", "the keyspace is being resharded");
    } else if (transaction->awaits_memory) {
        coordination_fail(transaction, "TRYAGAIN",
                          "waiting for memory took longer than the request may");
    } else if (transaction->key_rounds >= KEY_ROUNDS_MANY) {
        coordination_fail(transaction, "TRYAGAIN",
                          "finding the undeclared keys one by one took longer than the request "
                          "may take: declare them, or give them one hash tag");
    } else if (transaction->phase == PHASE_FETCHING) {
        coordination_fail(
            transaction, "TRYAGAIN",
            "fetching the data from its shards took longer than the request may take");
    } else if (was_held_up_by_locks(transaction)) {
        coordination_fail(transaction, "TRYAGAIN", CONTENTION_TEXT);
    } else if (transaction->unreached != 0 &&
               host->has_busy_leader(host->context, transaction->unreached)) {
        coordination_fail(transaction, "TRYAGAIN", BUSY_SHARD_TEXT);
    } else if (transaction->unreached != 0) {
        coordination_fail(transaction, "CLUSTERDOWN",
                          "a shard of the transaction has no leader that a majority confirms");
    } else {
        coordination_fail(transaction, "TRYAGAIN",
                          "the keys stayed locked, or on their way to another shard, for longer "
                          "than the request may take");
    }
    refuse_transaction(transaction);
}

/* Ends a transaction whose outcome is unknown. The leaders of its shards will finish or abort
 * it. */
static void end_in_doubt(struct coordination *transaction)
{
    buf_clear(&transaction->error);
    reply_error(&transaction->error, "OUTCOMEUNKNOWN",
                "- the transaction takes effect in all its shards or in none");
    end_transaction(transaction, TRANSACTION_IN_DOUBT);
}

void coordination_stop(struct coordination *transaction)
{
    const bool is_committed =
        transaction->phase == PHASE_COMMITTING ||
        (transaction->phase == PHASE_DECIDING && transaction->may_be_decided &&
         transaction->verdict == VERDICT_GO_ON);
    if (is_committed) {
        end_transaction(transaction, TRANSACTION_DONE);
    } else if (transaction->may_be_decided) {
        end_in_doubt(transaction);
    } else {
        coordination_fail(transaction, "CLUSTERDOWN", "this node is stopping");
        end_transaction(transaction, TRANSACTION_REFUSED);
    }
}

/* ---- gathering rows ---- */

/* Starts a round of requests for rows and locks. With `asks_all`, the shards that have granted
 * everything are asked too, so that they can pass the keys to an older transaction. While a shard
 * may be down, only that one is asked: the keys of the others stay free. */
static void ask_for_rows(struct coordination *transaction, bool asks_all)
{
    const struct workspace *workspace = &transaction->workspace;
    bool probes = false;
    for (size_t i = 0; i < workspace->shard_count; i++) {
        const struct workspace_shard *shard = workspace->shards[i];
        probes |= shard->group == transaction->unreached && !shard->is_loaded;
    }
    transaction->head.round++;
    if (asks_all) {
        transaction->renewed_round = transaction->head.round;
        transaction->renewed_ms = now_ms_of(transaction);
    }
    for (size_t i = 0; i < workspace->shard_count; i++) {
        struct workspace_shard *shard = workspace->shards[i];
        if (probes ? shard->group == transaction->unreached
                   : (asks_all && !shard->skips_lock) || workspace_needs_rows(shard)) {
            call_for_rows(transaction, shard);
        }
    }
    coordination_wait(transaction, transaction->takes_locks ? PHASE_LOCKING : PHASE_READING, 0);
}

static group_id locate(void *context, struct bytes key)
{
    const struct coordination *transaction = context;
    const struct cross_shard_host *host = transaction->coordinator->host;
    return host->locate(host->context, transaction->order.keyspace, key);
}

static void begin_attempt(struct coordination *transaction)
{
    struct coordinator *coordinator = transaction->coordinator;
    const struct cross_shard_host *host = coordinator->host;
    struct workspace *workspace = &transaction->workspace;
    if (waits_for_reshard(transaction)) {
        coordination_wait(transaction, PHASE_NEW, PAUSE_MS_MAX);
        return;
    }
    *workspace = (struct workspace){.request = buf_bytes(&transaction->request),
                                    .group = transaction->order.group,
                                    .args = host->args,
                                    .caches = host->caches,
                                    .memory = host->memory,
                                    .history = host->history,
                                    .locate = locate,
                                    .context = transaction,
                                    .seed = transaction->head.age ^ host->process(host->context)};
    if (workspace->group != NULL && workspace->group->sends_commands) {
        workspace_init_commands(workspace,
                                transaction->attempt_count > 0 ||
                                    now_ms_of(transaction) < coordinator->contended_until_ms);
    } else {
        reach_fill_workspace(transaction);
    }
    if (workspace->shards == NULL) {
        Q_CHECK(is_pause(transaction));
        coordination_fail(transaction, "ERR", "there is no Raft keyspace");
        refuse_transaction(transaction);
        return;
    }
    transaction->takes_locks |= !workspace->is_read_only;
    shared_locks_begin(&transaction->shared, workspace);
    transaction->has_lost_answer = false;
    transaction->head.id =
        (struct attempt_id){++coordinator->last_number, host->process(host->context)};
    if (host->memory != NULL && host->memory->ledger != NULL) {
        workspace->claim = ledger_claim_of(CLAIM_TRANSACTION, coordinator->last_number);
    }
    transaction->head.home = workspace->shards[0]->group;
    transaction->head.map_version = host->map_version(host->context);
    transaction->head.round = 0;
    transaction->map_round = 0;
    ask_for_rows(transaction, true);
}

static void restart_transaction(struct coordination *transaction)
{
    release_locks(transaction);
    queue_leave(transaction);
    transaction->coordinator->host->abandon(&transaction->workspace);
    workspace_deinit(&transaction->workspace);
    const uint32_t count = transaction->attempt_count++;
    transaction->coordinator->stats.restarts++;
    transaction->key_rounds = 0;
    /* A read tries twice without locks: most conflicts are over by then. */
    transaction->takes_locks |= count > 0;
    coordination_wait(transaction, PHASE_NEW,
                      count < 2 ? count : min_u64(count * count / 2, PAUSE_MS_MAX));
}

/* ---- running ---- */

static void await_memory(struct coordination *transaction)
{
    const uint64_t now_ms = now_ms_of(transaction);
    const uint64_t waited_ms = transaction->awaits_memory ? now_ms - transaction->polled_ms : 0;
    const uint64_t most_ms = max_u64(transaction->coordinator->host->run_ms_max, MEMORY_WAIT_MS);
    if (transaction->memory_wait_ms + waited_ms <= most_ms) {
        transaction->memory_wait_ms += (uint32_t)waited_ms;
        transaction->order.deadline_ms += waited_ms;
    }
    transaction->polled_ms = now_ms;
    transaction->awaits_memory = true;
    coordination_wait(transaction, PHASE_RUNNABLE, LEDGER_TICK_MS);
}

/* Whether the transaction gives its memory grant up to a waiting compaction. Writes continue
 * meanwhile, and enlarge the compaction that the grant holds back. */
static bool yields_to_compaction(struct coordination *transaction, struct memory_ledger *ledger)
{
    if (ledger->compaction_wanted == 0 || !ledger_renew(ledger, transaction->workspace.claim)) {
        transaction->yields_at_ms = 0;
    } else if (transaction->yields_at_ms == 0) {
        transaction->yields_at_ms = now_ms_of(transaction) + HOLD_COMPACTION_MS;
    } else if (now_ms_of(transaction) >= transaction->yields_at_ms) {
        transaction->yields_at_ms = 0;
        return ledger_yield(ledger, transaction->workspace.claim);
    }
    return false;
}

/* Rows stay in memory while a transaction waits, so one with many rows claims the whole limit at
 * once. */
static bool reserve_memory(struct coordination *transaction)
{
    const struct workspace *workspace = &transaction->workspace;
    if (workspace->claim == 0) {
        return true;
    }
    struct memory_ledger *ledger = workspace->memory->ledger;
    const uint64_t rows = workspace_bytes(workspace);
    const uint64_t bytes =
        rows > ledger_room(ledger, 0) ? meter_held_claim(workspace->memory, rows) : 0;
    const uint32_t patience_ms =
        LARGE_PATIENCE_FACTOR * transaction->coordinator->host->patience_ms;
    if ((bytes > 0 || rows > workspace->memory->limit / 4) &&
        transaction->head.patience_ms < patience_ms) {
        transaction->head.patience_ms = patience_ms;
    }
    if (yields_to_compaction(transaction, ledger) ||
        (transaction->awaits_memory && ledger_is_waiting(ledger, workspace->claim)) ||
        !ledger_reserve(ledger, workspace->claim, bytes, rows)) {
        return false;
    }
    transaction->awaits_memory = false;
    return true;
}

static void decide_transaction(struct coordination *transaction)
{
    workspace_release_memory(&transaction->workspace); /* Its entries make their own claims. */
    call_to_decide(transaction);
    coordination_wait(transaction, PHASE_DECIDING, 0);
}

static void announce_stamps(const struct coordination *transaction)
{
    const struct transaction_order *order = &transaction->order;
    const bool is_wanted = order->done != NULL && order->stamped != NULL;
    for (size_t i = 0; is_wanted && i < transaction->workspace.shard_count; i++) {
        const struct workspace_shard *shard = transaction->workspace.shards[i];
        order->stamped(order->owner, shard->group, shard->state.stamp);
    }
}

static void call_each(struct coordination *transaction,
                      void (*call)(struct coordination *, struct workspace_shard *),
                      enum phase phase)
{
    for (size_t i = 0; i < transaction->workspace.shard_count; i++) {
        call(transaction, transaction->workspace.shards[i]);
    }
    coordination_wait(transaction, phase, 0);
}

static bool confirm_sharing(struct coordination *transaction)
{
    return !transaction->takes_locks ||
           shared_locks_confirm(&transaction->shared, &transaction->coordinator->uses,
                                &transaction->workspace);
}

/* Copies a part of a large collection between shards. Shared locks are confirmed first, because
 * upgrading one afterwards would repeat the transfer. */
static void transfer(struct coordination *transaction)
{
    const bool has_begun = transaction->transfer.attempt == transaction->head.id.number;
    if (!has_begun && !confirm_sharing(transaction)) {
        restart_transaction(transaction);
        return;
    }
    call_to_transfer(transaction);
    coordination_wait(transaction, PHASE_FETCHING, 0);
}

static void act_on_run(struct coordination *transaction, enum run_result result)
{
    switch (result) {
    case RUN_COMPLETE:
        if (!confirm_sharing(transaction)) {
            ask_for_rows(transaction, false);
        } else if (transaction->takes_locks) {
            announce_stamps(transaction);
            decide_transaction(transaction);
        } else {
            call_each(transaction, call_to_validate, PHASE_VALIDATING);
        }
        return;
    case RUN_NEEDS_KEYS:
        transaction->key_rounds++;
        ask_for_rows(transaction, false);
        return;
    case RUN_NEEDS_TIME:
        ask_for_rows(transaction, true);
        coordination_wait(transaction, PHASE_LOCKING, transaction->workspace.lag_ms / 2);
        return;
    case RUN_NEEDS_PAGES: call_each(transaction, call_for_pages, PHASE_FETCHING); return;
    case RUN_NEEDS_TRANSFER: transfer(transaction); return;
    case RUN_NEEDS_LISTING: call_each(transaction, call_for_listing, PHASE_FETCHING); return;
    case RUN_NEEDS_WATCH: call_each(transaction, call_to_check_watches, PHASE_WATCHING); return;
    case RUN_NEEDS_SHARDS:
        transaction->head.scope = LOCK_SHARD;
        transaction->takes_locks = true;
        restart_transaction(transaction);
        return;
    case RUN_NEEDS_MEMORY: await_memory(transaction); return;
    case RUN_IS_STALE: restart_transaction(transaction); return;
    case RUN_IS_REFUSED:
        buf_clear(&transaction->error);
        buf_append(&transaction->error, buf_bytes(&transaction->workspace.reply));
        refuse_transaction(transaction);
        return;
    case RUN_TOO_BIG:
        coordination_fail_too_big(transaction);
        refuse_transaction(transaction);
        return;
    }
}

static void run(struct coordination *transaction)
{
    const struct cross_shard_host *host = transaction->coordinator->host;
    const uint64_t began_ms = now_ms_of(transaction);
    enum run_result result = RUN_COMPLETE;
    const uint64_t from_ms =
        transaction->workspace.long_script != NULL ? transaction->polled_ms : began_ms;
    const bool has_ended =
        host->run(host->context, transaction->order.keyspace, &transaction->workspace, &result);
    transaction->polled_ms = now_ms_of(transaction);
    /* The time that a script runs is added to the deadline, up to run_ms_max. */
    const uint64_t took_ms = transaction->polled_ms - from_ms;
    transaction->times.ms[TIME_EXECUTION] += (uint32_t)took_ms;
    transaction->times.slowest = transaction->workspace.slowest;
    if (transaction->run_ms + took_ms <= host->run_ms_max) {
        transaction->run_ms += (uint32_t)took_ms;
        transaction->order.deadline_ms += took_ms;
    }
    const uint64_t blocked_ms = transaction->polled_ms - began_ms;
    if (blocked_ms > transaction->head.patience_ms / 4) {
        transaction->head.patience_ms += 4 * (uint32_t)blocked_ms;
    }
    if (has_ended) {
        act_on_run(transaction, result);
    } else {
        coordination_wait(transaction, PHASE_RUNNABLE, 1);
    }
}

static void renew_for_script(struct coordination *transaction)
{
    transaction->renewed_round = ++transaction->head.round;
    transaction->renewed_ms = now_ms_of(transaction);
    call_each(transaction, call_to_renew, PHASE_LOCKING);
}

static void hold_pause(struct coordination *transaction)
{
    struct buf *reply = &transaction->workspace.reply;
    reply_integer(reply, (int64_t)transaction->head.id.number);
    coordination_wait(transaction, PHASE_PAUSING, UINT64_MAX);
    coordination_answer(transaction, TRANSACTION_DONE, buf_bytes(reply));
}

/* A DECIDE names only the lock grants. A replay of the logs can commit from there only if all
 * staged pages precede those grants (node/offline/replay/order.c), so a transfer must be followed
 * by a renewal. */
static bool has_staged_since_renewal(const struct coordination *transaction)
{
    return transaction->transfer.attempt == transaction->head.id.number &&
           transaction->transfer.round >= transaction->renewed_round &&
           !workspace_is_transferring(&transaction->workspace);
}

static bool has_just_renewed(const struct coordination *transaction)
{
    return transaction->phase == PHASE_LOCKING &&
           transaction->head.round == transaction->renewed_round;
}

/* Only a request for locks shows a shard that the coordinator is alive. Two renewals never follow
 * each other, so a transaction makes progress however slow its rounds are. */
static bool needs_renewal(const struct coordination *transaction)
{
    return transaction->takes_locks && !is_pause(transaction) && !has_just_renewed(transaction) &&
           (has_staged_since_renewal(transaction) ||
            now_ms_of(transaction) - transaction->renewed_ms >=
                transaction->coordinator->host->patience_ms / 2 + transaction->renewal_delay_ms);
}

/* A transaction cannot poll its claim for memory during a renewal. If the renewal is slow, the
 * claim lapses and the next compaction overtakes it. So the time between such renewals doubles
 * until a whole wait for memory fits into it. The renewal then tells the shards of the longer
 * patience. */
static void back_off_renewals(struct coordination *transaction)
{
    const uint64_t latency_ms = transaction->transfer.latency_ms;
    if (transaction->awaits_memory && latency_ms >= SLOW_RENEWAL_MS) {
        const uint32_t delay_ms = (uint32_t)min_u64(
            2 * max_u64(transaction->renewal_delay_ms, latency_ms), RENEWAL_DELAY_MS_MAX);
        transaction->head.patience_ms += delay_ms - transaction->renewal_delay_ms;
        transaction->renewal_delay_ms = delay_ms;
    }
}

static void advance_transaction(struct coordination *transaction)
{
    const struct workspace *workspace = &transaction->workspace;
    bool is_loaded = true;
    for (size_t i = 0; i < workspace->shard_count; i++) {
        is_loaded = is_loaded && !workspace_needs_rows(workspace->shards[i]);
    }
    transaction->unreached = 0;
    if (has_just_renewed(transaction)) {
        transaction->transfer.latency_ms = now_ms_of(transaction) - transaction->renewed_ms;
    }
    if (transaction->phase == PHASE_VALIDATING) {
        end_transaction(transaction, TRANSACTION_DONE);
    } else if (transaction->phase == PHASE_PAUSING) {
        transaction->has_paused = true;
        decide_transaction(transaction); /* It commits only if no shard has released its lock. */
    } else if (workspace->long_script != NULL) {
        (needs_renewal(transaction) ? renew_for_script : run)(transaction);
    } else if (needs_renewal(transaction)) {
        back_off_renewals(transaction);
        ask_for_rows(transaction, true);
    } else if (!reserve_memory(transaction)) {
        await_memory(transaction);
    } else if (!is_loaded) {
        ask_for_rows(transaction, false);
    } else if (transaction->order.flushes_all &&
               transaction->map_round != transaction->head.round) {
        call_to_check_map(transaction); /* This node may not know of a new database yet. */
        coordination_wait(transaction, PHASE_WATCHING, 0);
    } else {
        (is_pause(transaction) ? hold_pause : run)(transaction);
    }
}

/* With hot keys in several shards, a home without a lock would seldom find its keys free. */
static void note_contention(const struct coordination *transaction)
{
    const struct workspace *workspace = &transaction->workspace;
    for (size_t i = 1; workspace->detail == ROWS_NONE && i < workspace->shard_count; i++) {
        if (!workspace->shards[i]->is_loaded) {
            transaction->coordinator->contended_until_ms = now_ms_of(transaction) + CONTENDED_MS;
        }
    }
}

static void await_grants(struct coordination *transaction, enum verdict verdict)
{
    if (verdict > VERDICT_WAIT) {
        restart_transaction(transaction);
        return;
    }
    transaction->unreached = 0;
    if (verdict == VERDICT_WAIT) {
        transaction->key_rounds /= 2;
        note_contention(transaction);
        transaction->coordinator->stats.waits += crosses_shards(transaction);
    }
    if (queue_advance(transaction)) {
        advance_transaction(transaction);
    }
}

static void advance_undecided(struct coordination *transaction, enum verdict verdict)
{
    const bool is_valid = transaction->phase == PHASE_VALIDATING && verdict == VERDICT_GO_ON;
    if (transaction->workspace.is_killed) {
        buf_clear(&transaction->error);
        reply_error(&transaction->error, "ERR", SCRIPT_KILLED_TEXT);
        refuse_transaction(transaction);
    } else if (!reach_is_open(transaction) || verdict == VERDICT_FAIL) {
        refuse_transaction(transaction);
    } else if (transaction->order.done == NULL || transaction->has_paused ||
               (is_late(transaction) && !is_valid)) {
        abandon_transaction(transaction);
    } else if (transaction->phase == PHASE_NEW) {
        begin_attempt(transaction);
    } else if (transaction->takes_locks &&
               (verdict == VERDICT_WAIT || transaction->phase == PHASE_QUEUED)) {
        await_grants(transaction, verdict);
    } else if (verdict == VERDICT_GO_ON) {
        advance_transaction(transaction);
    } else {
        restart_transaction(transaction);
    }
}

/* ---- after DECIDE ---- */

/* The client is answered when all shards show the writes, or when its time is up. */
static void commit_transaction(struct coordination *transaction)
{
    const struct cross_shard_host *host = transaction->coordinator->host;
    const struct workspace *workspace = &transaction->workspace;
    const bool may_send = transaction->phase == PHASE_DECIDING || !is_late(transaction);
    bool is_delivered = true;
    for (size_t i = 1; i < workspace->shard_count; i++) {
        struct workspace_shard *shard = workspace->shards[i];
        /* A shard is removed only after its locks are. */
        if (shard->is_loaded && !host->is_gone(host->context, shard->group, 0)) {
            is_delivered = false;
            if (may_send) {
                call_to_commit(transaction, shard);
            }
        }
    }
    if (!is_delivered && may_send) {
        coordination_wait(transaction, PHASE_COMMITTING, 0);
        return;
    }
    /* Without a lock, only the decision's row stops a late copy of the DECIDE_COMMANDS. */
    if (is_delivered && !(transaction->has_lost_answer && workspace->shards[0]->skips_lock)) {
        coordination_forget(transaction);
    }
    end_transaction(transaction, TRANSACTION_DONE);
}

/* Asks for more time to repeat DECIDE, unless the home shard can no longer answer. */
static bool outlasts_doubt(struct coordination *transaction)
{
    const struct cross_shard_host *host = transaction->coordinator->host;
    return host->keyspace(host->context, transaction->order.keyspace) != NULL &&
           !host->is_gone(host->context, transaction->workspace.shards[0]->group, 0) &&
           coordination_extend(transaction, DELAY_IN_DOUBT);
}

/* Adds the duration of the phase that has ended to the request's times, by cause. */
static void charge_wait(struct coordination *transaction)
{
    const enum phase phase = transaction->phase;
    const uint32_t ms = (uint32_t)(now_ms_of(transaction) - transaction->waiting_since_ms);
    if (transaction->workspace.long_script != NULL) {
        return; /* This time counts as execution. */
    }
    if (transaction->unreached != 0 || phase == PHASE_IN_DOUBT) {
        transaction->times.ms[TIME_LEADER] += ms;
    } else if (phase == PHASE_QUEUED || transaction->verdict == VERDICT_WAIT) {
        transaction->times.ms[TIME_LOCK] += ms;
    } else if (phase == PHASE_LOCKING || phase == PHASE_DECIDING || phase == PHASE_COMMITTING) {
        transaction->times.ms[TIME_DISK] += ms;
    }
}

void coordination_advance(struct coordination *transaction)
{
    charge_wait(transaction);
    const enum verdict verdict = transaction->verdict;
    transaction->verdict = VERDICT_GO_ON;
    if (!transaction->may_be_decided) {
        advance_undecided(transaction, verdict);
    } else if (transaction->phase == PHASE_COMMITTING && verdict != VERDICT_GO_ON) {
        coordination_wait(transaction, PHASE_COMMITTING, REPEAT_MS);
    } else if (transaction->phase == PHASE_COMMITTING ||
               (transaction->phase == PHASE_DECIDING && verdict == VERDICT_GO_ON)) {
        commit_transaction(transaction);
    } else if (verdict == VERDICT_FAIL || (is_late(transaction) && !outlasts_doubt(transaction))) {
        end_in_doubt(transaction);
    } else if (transaction->phase == PHASE_DECIDING) {
        coordination_wait(transaction, PHASE_IN_DOUBT, REPEAT_MS);
    } else {
        decide_transaction(transaction);
    }
}
