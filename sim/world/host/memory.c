#include "sim/world/host/memory.h"

#include "base/min_max.h"
#include "node/groups/groups.h"
#include "node/raft/apply/apply.h"
#include "sim/world/world.h"

#define COMPACTION_STEP_US (40 * MILLISECOND)
#define FLUSH_US           (20 * MILLISECOND)
/* Deadlock thresholds, in ticks of the memory ledger. A command's claim for memory should wait for
 * at most two compactions, a flush, and the commands before it. */
#define ALONE_TICKS_MAX 100
#define WAIT_TICKS_MAX  6000

/* Advances the model of a compaction, which begins, grows once and ends. It waits while the
 * ledger's terms deny the memory. */
static void compact(struct host_memory *memory, uint64_t now_us)
{
    struct memory_ledger *ledger = &memory->ledger;
    uint64_t *held = &ledger->accounts[LEDGER_COMPACTION].used;
    if (ledger->compaction_wanted == 0 && now_us < memory->compaction_at_us) {
        return;
    }
    if (memory->has_grown) {
        memory->has_grown = false;
        *held = 0;
    } else {
        if (ledger->compaction_wanted == 0) {
            ledger->compaction_wanted = *held + 1 + prng_below(&memory->prng, ledger->capacity / 2);
        }
        if (ledger->compaction_wanted >
            (*held > 0 ? ledger->terms.growth_max : ledger->terms.start_max)) {
            return;
        }
        memory->has_grown = *held > 0;
        *held = ledger->compaction_wanted;
        ledger->compaction_wanted = 0;
    }
    memory->compaction_at_us = now_us + 1 + prng_below(&memory->prng, COMPACTION_STEP_US);
}

/* Advances the model of the write-back cache, half of which only a flush can free. */
static void fill_cache(struct host_memory *memory, uint64_t now_us)
{
    struct memory_ledger *ledger = &memory->ledger;
    struct ledger_account *table = &ledger->accounts[LEDGER_WRITE_CACHE];
    const uint64_t limit = ledger_limit(ledger, LEDGER_WRITE_CACHE, UINT64_MAX);
    table->used = max_u64(limit, min_u64(table->used, table->max / 2));
    table->is_draining = ledger->draining_for != 0 && table->used > limit;
    if (table->is_draining && memory->flush_drain != ledger->drain_number) {
        memory->flush_drain = ledger->drain_number;
        memory->flush_ends_us = now_us + prng_below(&memory->prng, FLUSH_US);
    } else if (table->is_draining && now_us >= memory->flush_ends_us) {
        table->used = limit;
        table->is_draining = false;
    }
}

static void sync_accounts(void *context)
{
    struct host *host = context;
    compact(&host->memory, host->world->now_us);
    fill_cache(&host->memory, host->world->now_us);
}

void host_memory_start(struct host *host, const struct node_options *options)
{
    struct host_memory *memory = &host->memory;
    struct memory_ledger *ledger = &memory->ledger;
    const uint64_t limit = options->command_memory_max;
    *memory = (struct host_memory){0};
    host->env.ledger = ledger;
    if (limit != 0) {
        prng_init(&memory->prng, ~options->seed);
        ledger_open(ledger, limit / 2 * 3, limit, (struct ledger_host){host, sync_accounts, NULL});
        ledger->room = min_nonzero(host->world->options.memory_room, ledger->room);
        ledger->room_min = ledger->room_max = ledger->room;
        ledger->accounts[LEDGER_WRITE_CACHE].max = limit / 2;
    }
    ledger->accounts[LEDGER_LOG].max = limit != 0 ? options->log_memory_max : 0;
}

/* ---- the checker ---- */

static void check_progress(struct host *host, ledger_claim_id oldest, uint64_t granted)
{
    struct host_memory *memory = &host->memory;
    const bool is_same = oldest != 0 && oldest == memory->oldest;
    const bool has_ticked = memory->seen_tick_ms != memory->ledger.tick_at_ms;
    memory->seen_tick_ms = memory->ledger.tick_at_ms;
    memory->oldest = oldest;
    memory->wait_ticks = is_same ? memory->wait_ticks + has_ticked : 0;
    memory->alone_ticks = is_same && granted == 0 ? memory->alone_ticks + has_ticked : 0;
    if (memory->alone_ticks > ALONE_TICKS_MAX || memory->wait_ticks > WAIT_TICKS_MAX) {
        violation_report(&host->world->violation, "ledger",
                         "claim %llu of node %u has waited for %u ticks: a deadlock",
                         (unsigned long long)oldest, host->id, memory->wait_ticks);
    }
}

/* Grants and a compaction together must fit the capacity, except that a command may always run
 * beside a compaction of up to 1/32 of the capacity. */
static void check_compaction(struct host *host, uint64_t granted)
{
    const struct memory_ledger *ledger = &host->memory.ledger;
    const uint64_t held = ledger->accounts[LEDGER_COMPACTION].used;
    if (granted > 0 && held > ledger->capacity / 32 && granted + held > ledger->capacity) {
        violation_report(&host->world->violation, "ledger",
                         "node %u grants %llu of %llu bytes beside a compaction of %llu", host->id,
                         (unsigned long long)granted, (unsigned long long)ledger->capacity,
                         (unsigned long long)held);
    }
}

static bool is_at_long_entry(const struct replica *replica)
{
    const raft_index next = replica->raft.applied_index + 1;
    return replica_entry_is_long(replica, next, raft_log_at(&replica->raft.log, next));
}

/* Checks that a claim that waits for memory does not stall other shards. Skipped with limits on the
 * log or the disk, which pause all shards for other reasons. A shard may also wait for the scan of
 * the rows that a reshard deletes. */
static void check_bystanders(struct host *host)
{
    const struct sim_options *options = &host->world->options;
    const struct groups *groups = host->node->groups;
    if (options->log_memory_max > 0 || options->disk_size > 0) {
        return;
    }
    for (size_t i = 0; i < groups_replica_count(groups); i++) {
        const struct replica *replica = groups_replica_at(groups, i);
        if (replica->is_stalled && !replica->awaits_memory && !replica->awaits_scan &&
            replica_is_running(replica) && replica_is_usable(replica) &&
            replica->raft.applied_index < replica->raft.applying_index &&
            !is_at_long_entry(replica)) {
            violation_report(&host->world->violation, "ledger",
                             "shard %u of node %u waits, though it has reserved nothing",
                             replica->group, host->id);
        }
    }
}

void host_memory_check(struct host *host)
{
    const struct memory_ledger *ledger = &host->memory.ledger;
    ledger_claim_id oldest = 0;
    uint64_t granted = 0;
    for (size_t i = ledger->claim_count; i > 0; i--) {
        const struct ledger_claim *claim = &ledger->claims[i - 1];
        oldest = claim->is_granted ? oldest : claim->id;
        granted += claim->is_granted ? claim->bytes : 0;
    }
    check_progress(host, oldest, granted);
    check_compaction(host, granted);
    if (oldest != 0) {
        check_bystanders(host);
    }
}
