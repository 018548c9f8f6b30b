#include "node/raft/eviction/eviction.h"

#include "base/inline.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "db/machine/eviction.h"
#include "node/context/context.h"
#include "node/raft/eviction/evictor.h"
#include "node/raft/eviction/shard_policy.h"
#include "node/raft/eviction/usage.h"
#include "node/raft/eviction/usage_reports.h"
#include "node/raft/eviction/write_gate.h"
#include "node/raft/private.h"

/* The limits of one turn's evictions. */
#define TURN_STEPS_MAX 32
#define TURN_MS_MAX    2
/* The estimate of growth rises at once, and falls by 1/GROWTH_PART of the difference at a time. */
#define GROWTH_PART 8

void eviction_init(struct groups *groups)
{
    groups->eviction = heap_alloc(sizeof *groups->eviction);
}

void eviction_deinit(struct groups *groups)
{
    usage_deinit(groups->eviction);
    heap_free(groups->eviction);
}

/* ---- local replicas ---- */

static struct shard_size size_of(const struct replica *replica,
                                 const struct keyspace_usage *keyspace)
{
    const enum eviction_policy policy = keyspace->policy;
    const struct machine *machine = &replica->machine;
    const uint64_t bytes = machine_live_bytes(machine);
    const bool is_complete = machine_live_bytes_are_complete(machine);
    const bool has_keys = eviction_policy_is_volatile(policy) ? machine_expiring_keys(machine) > 0
                                                              : bytes > 0 || !is_complete;
    /* A shard whose policy is about to change may have victims then. */
    const bool has_victims =
        machine_eviction_policy(machine) != policy || (has_keys && machine_may_evict(machine));
    const bool is_moving =
        keyspace->reshard != 0 && migration_job(&machine->ownership) == keyspace->reshard;
    return (struct shard_size){.group = replica->group,
                               .index = replica->raft.applied_index,
                               .bytes = min_u64(bytes, USAGE_BYTES_MAX),
                               .moved = is_moving ? machine->meta.layout.live.moved : 0,
                               .is_complete = is_complete,
                               .has_victims = has_victims};
}

static bool entry_adds_data(const struct raft_entry *entry)
{
    const enum op op = request_peek_op(entry->payload);
    return entry->kind == RAFT_ENTRY_COMMAND && op < OP_LIMIT &&
           (op_adds_data(op) || op == OP_DECIDE || op == OP_COMMIT);
}

/* Updates the size of the writes in the leader's log that are not applied yet. Returns the size of
 * those that were applied since the last call, which is estimated from their number. */
static uint64_t follow_log(struct shard_usage *shard)
{
    struct shard_lead *lead = &shard->lead;
    const struct raft *raft = &lead->replica->raft;
    const uint64_t before = lead->incoming + lead->admitted;
    const uint64_t applied = raft->applied_index >= lead->logged_to
                                 ? lead->incoming
                                 : lead->incoming * (raft->applied_index - lead->applied_to) /
                                       (lead->logged_to - lead->applied_to);
    lead->incoming -= applied;
    for (raft_index i = max_u64(lead->logged_to, raft->applied_index) + 1;
         i <= raft->log.last_index; i++) {
        const struct raft_entry *entry = raft_log_at(&raft->log, i);
        lead->incoming += entry_adds_data(entry) ? entry->payload.size : 0;
    }
    lead->applied_to = raft->applied_index;
    lead->logged_to = raft->log.last_index;
    lead->admitted = 0;
    shard->keyspace->incoming += lead->incoming - before;
    if (shard->keyspace->has_waiting && (applied > 0 || lead->incoming < before)) {
        shard->keyspace->work_at_ms = lead->replica->ctx->now_ms;
    }
    return applied;
}

/* A small command, such as COPY or SETBIT, can add far more than its own size. */
static void note_growth(struct keyspace_usage *keyspace, uint64_t added, uint64_t logged)
{
    const uint64_t growth = max_u64(added / logged, 1);
    keyspace->growth = growth >= keyspace->growth
                           ? growth
                           : keyspace->growth - (keyspace->growth - growth - 1) / GROWTH_PART - 1;
}

static void follow_shard(struct shard_usage *shard, struct replica *replica)
{
    const bool is_sound = replica_is_usable(replica);
    const bool leads = is_sound && replica->raft.role == RAFT_LEADER;
    if (leads != (shard->lead.replica != NULL) ||
        (leads && shard->lead.term != replica->raft.hard.term)) {
        usage_set_leader(shard, leads ? replica : NULL);
    }
    if (!is_sound || replica->raft.applied_index == 0) {
        return;
    }
    const struct shard_size before = shard->size;
    struct shard_size size = size_of(replica, shard->keyspace);
    size.is_exhausted = before.is_exhausted && (!leads || usage_is_over_quota(shard->keyspace));
    const bool has_changed = usage_set_size(shard, &size, replica->ctx->now_ms);
    if (!leads) {
        return;
    }
    shard->is_unreported |= has_changed;
    shard->keyspace->has_unreported |= has_changed;
    const uint64_t key_count = replica->machine.meta.layout.key_count;
    if (shard->keyspace->victim_size == 0 && key_count > 0) {
        shard->keyspace->victim_size = size.bytes / key_count;
    }
    const uint64_t evicted = evictor_end_steps(shard);
    const uint64_t logged = follow_log(shard);
    if (logged > 0 && before.is_complete && machine_keys_are_in_place(&replica->machine)) {
        note_growth(shard->keyspace, minus_u64(size.bytes + evicted, before.bytes), logged);
    }
}

Q_NOINLINE static void follow_replica(struct replica *replica)
{
    struct shard_usage *shard = usage_of_shard(replica->groups->eviction, replica->group);
    const enum eviction_policy wanted = shard != NULL ? shard->keyspace->policy : EVICTION_NONE;
    if (shard_policy_differs(replica, wanted)) {
        shard_policy_follow_map(replica);
    }
    if (shard != NULL) {
        follow_shard(shard, replica);
    }
}

void eviction_follow_replica(struct replica *replica)
{
    if (replica->groups->eviction->shard_count > 0 ||
        machine_eviction_policy(&replica->machine) != EVICTION_NONE) {
        follow_replica(replica);
    }
}

void eviction_leave(const struct replica *replica)
{
    struct shard_usage *shard = usage_of_shard(replica->groups->eviction, replica->group);
    if (shard != NULL && shard->lead.replica != NULL) {
        usage_set_leader(shard, NULL);
    }
}

void eviction_count_entry(const struct replica *replica,
                          const struct raft_entry *entry,
                          struct bytes reply,
                          uint64_t bytes_before)
{
    const enum op op = request_peek_op(entry->payload);
    if (replica->raft.role != RAFT_LEADER || entry->kind != RAFT_ENTRY_COMMAND ||
        (op != OP_EVICT && (!op_only_moves_keys((uint16_t)op) || op == OP_MAINTAIN))) {
        return;
    }
    const struct shard_usage *shard = usage_of_shard(replica->groups->eviction, replica->group);
    const uint64_t bytes = machine_live_bytes(&replica->machine);
    struct eviction_counts counts = {0};
    struct reader r = reader_of(reply);
    struct reply_item item;
    if (op != OP_EVICT) {
        counts.copied_bytes = minus_u64(bytes, bytes_before);
        counts.cleaned_bytes = minus_u64(bytes_before, bytes);
    } else if (reply_read(&r, &item) && item.kind == REPLY_INTEGER) {
        counts.evicted_keys = (uint64_t)item.integer;
    }
    if (shard != NULL) {
        usage_count(shard->keyspace, counts, true);
    }
}

/* ---- turns ---- */

Q_NOINLINE static void follow_map(struct groups *groups)
{
    usage_follow_map(groups->eviction, groups->ctx->view.map);
    for (size_t i = 0; i < groups->replica_count; i++) {
        eviction_follow_replica(groups->replicas[i]);
    }
}

static void run_keyspace(struct groups *groups,
                         struct keyspace_usage *keyspace,
                         struct evictor_budget *budget)
{
    const uint64_t evict_at_ms = evictor_turn(groups, keyspace, budget);
    /* Resumed writes may set it again. */
    keyspace->work_at_ms = UINT64_MAX;
    const bool has_room = write_gate_resume(groups, keyspace);
    const uint64_t rank_before = keyspace->reported.rank;
    const uint64_t report_at_ms =
        usage_reports_send(groups, keyspace, evictor_rank(groups, keyspace), has_room);
    const bool has_new_part =
        keyspace->reported.rank > rank_before && usage_is_over_quota(keyspace);
    keyspace->work_at_ms = min_u64(min_u64(keyspace->work_at_ms, report_at_ms),
                                   has_new_part ? groups->ctx->now_ms : evict_at_ms);
}

Q_NOINLINE static void run_keyspaces(struct groups *groups)
{
    struct eviction *eviction = groups->eviction;
    const struct node_context *ctx = groups->ctx;
    struct evictor_budget budget = {.steps = TURN_STEPS_MAX};
    for (size_t i = 0; i < eviction->keyspace_count; i++) {
        struct keyspace_usage *keyspace =
            eviction->keyspaces[(eviction->first_keyspace + i) % eviction->keyspace_count];
        if (ctx->now_ms < keyspace->work_at_ms) {
            continue;
        }
        if (budget.until_ms == 0) {
            budget.until_ms = ctx->env->monotonic_ms(ctx->env->context) + TURN_MS_MAX;
        }
        run_keyspace(groups, keyspace, &budget);
    }
    eviction->first_keyspace++;
}

void eviction_turn(struct groups *groups)
{
    if (groups->eviction->map_version != groups->ctx->view.map->version) {
        follow_map(groups);
    }
    if (groups->eviction->keyspace_count > 0) {
        run_keyspaces(groups);
    }
}

uint64_t eviction_deadline(const struct groups *groups)
{
    const struct eviction *eviction = groups->eviction;
    uint64_t at_ms = eviction->map_version != groups->ctx->view.map->version ? 0 : UINT64_MAX;
    for (size_t i = 0; i < eviction->keyspace_count; i++) {
        at_ms = min_u64(at_ms, eviction->keyspaces[i]->work_at_ms);
    }
    return max_u64(at_ms, groups->ctx->now_ms);
}
