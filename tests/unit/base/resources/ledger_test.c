/* base/resources/ledger: limits, the order of claims, and why no wait is endless. */
#include "base/resources/ledger.h"
#include "harness/test.h"

#define CAPACITY 3200
#define LIMIT    1920 /* 2400 with the allocator's rounding. */
#define TABLE    640

static struct memory_ledger ledger;
static uint64_t resident;
static struct ledger_account *const table = &ledger.accounts[LEDGER_WRITE_CACHE];
static struct ledger_account *const compaction = &ledger.accounts[LEDGER_COMPACTION];

/* The table is always full, and shrinks at once unless it is draining. */
static void sync_accounts(void *unused)
{
    (void)unused;
    table->used =
        table->is_draining ? table->used : ledger_limit(&ledger, LEDGER_WRITE_CACHE, table->max);
    if (ledger.compaction_wanted > 0 && ledger.compaction_wanted <= ledger.terms.start_max) {
        compaction->used = ledger.compaction_wanted;
        ledger.compaction_wanted = 0;
    }
}

static uint64_t measure(void *unused)
{
    (void)unused;
    return resident + table->used;
}

static void tick(size_t count)
{
    for (size_t i = 0; i < count; i++) {
        ledger_tick(&ledger, ledger.tick_at_ms);
    }
}

static void open_ledger(uint64_t other_bytes)
{
    ledger_open(&ledger, CAPACITY, LIMIT, (struct ledger_host){NULL, sync_accounts, measure});
    table->max = TABLE;
    resident = other_bytes;
    tick(1);
}

TEST(without_a_budget_everything_is_granted)
{
    ledger = (struct memory_ledger){0};
    ledger_take(&ledger, UINT32_MAX);
    EXPECT(ledger_reserve(&ledger, 1, UINT32_MAX, 0) && ledger.claim_count == 0);
    EXPECT(ledger_limit(&ledger, LEDGER_BULK, 7) == 7 && ledger_deadline(&ledger) == UINT64_MAX);
}

TEST(caches_shrink_for_a_command_and_for_unreported_memory_and_grow_again)
{
    open_ledger(300);
    EXPECT(table->used == TABLE);
    EXPECT(ledger_reserve(&ledger, 1, LIMIT, 0) && table->used + 300 + 2400 <= CAPACITY);
    ledger_release(&ledger, 1);
    tick(1);
    EXPECT(table->used == TABLE && ledger_deadline(&ledger) == UINT64_MAX);
    resident = 2200;
    tick(30);
    EXPECT(table->used + resident + ledger.room <= CAPACITY);
}

TEST(a_grant_that_is_not_used_yet_does_not_hide_unreported_memory)
{
    open_ledger(500);
    EXPECT(ledger_reserve(&ledger, 1, LIMIT, 0));
    tick(30);
    EXPECT(ledger_renew(&ledger, 1) && table->used + 500 + 2400 <= CAPACITY);
    ledger_release(&ledger, 1);
    resident = 0;
    tick(1);
    EXPECT(ledger.accounts[LEDGER_OTHER].used == 0);
}

TEST(a_claim_that_can_never_fit_waits_only_for_what_can_be_freed)
{
    open_ledger(1000);
    table->is_draining = true;
    EXPECT(!ledger_reserve(&ledger, 1, LIMIT, 0));
    tick(5);
    EXPECT(ledger_is_waiting(&ledger, 1) && ledger_reserve(&ledger, 2, ledger.room, 0));
    table->is_draining = false;
    compaction->used = 500;
    tick(5);
    EXPECT(ledger_is_waiting(&ledger, 1));
    EXPECT(ledger.terms.start_max == 0 && ledger.terms.growth_max == UINT64_MAX);
    compaction->used = 0;
    tick(1);
    EXPECT(ledger_room(&ledger, 1) == LIMIT && ledger.terms.growth_max < 500);
}

TEST(claims_are_granted_in_order_and_a_compaction_is_overtaken_once)
{
    open_ledger(0);
    EXPECT(ledger_reserve(&ledger, 1, 1200, 0));
    EXPECT(!ledger_reserve(&ledger, 2, LIMIT, 0) && !ledger_reserve(&ledger, 3, 720, 0));
    ledger.compaction_wanted = 2000;
    tick(5);
    EXPECT(compaction->used == 0 && ledger_room(&ledger, 4) < ledger.room);
    ledger_release(&ledger, 1);
    tick(5);
    EXPECT(compaction->used == 2000 && ledger_is_waiting(&ledger, 2));
    compaction->used = 0;
    ledger.compaction_wanted = 2000;
    tick(5);
    EXPECT(compaction->used == 0 && ledger_renew(&ledger, 2) && ledger_is_waiting(&ledger, 3));
}

TEST(a_grant_yields_only_to_a_compaction_and_returns_after_it_ahead_of_later_claims)
{
    open_ledger(0);
    EXPECT(ledger_reserve(&ledger, 1, LIMIT, 0) && !ledger_yield(&ledger, 1));
    EXPECT(!ledger_reserve(&ledger, 2, LIMIT, 0));
    ledger.compaction_wanted = 2000;
    tick(1);
    EXPECT(compaction->used == 0 && !ledger_yield(&ledger, 2) && ledger_yield(&ledger, 1));
    tick(5);
    EXPECT(compaction->used == 2000 && ledger_is_waiting(&ledger, 1));
    compaction->used = 0;
    tick(2);
    EXPECT(ledger_renew(&ledger, 1) && ledger_is_waiting(&ledger, 2));
}

TEST(other_shards_keep_their_cache_during_a_compaction_and_their_room_beside_a_transaction)
{
    const ledger_claim_id transaction = ledger_claim_of(CLAIM_TRANSACTION, 7);
    open_ledger(0);
    compaction->used = 1000;
    EXPECT(!ledger_reserve(&ledger, transaction, LIMIT, 0));
    tick(5);
    EXPECT(table->used == TABLE);
    compaction->used = 0;
    ledger.compaction_wanted = 1000;
    tick(1);
    EXPECT(ledger_renew(&ledger, transaction) && ledger_room(&ledger, 1) == ledger.room);
}

TEST(two_holders_that_both_grow_do_not_wait_for_each_other)
{
    open_ledger(0);
    EXPECT(ledger_reserve(&ledger, 1, 960, 0) && ledger_reserve(&ledger, 2, 960, 0));
    EXPECT(!ledger_reserve(&ledger, 1, LIMIT, 0) && !ledger_reserve(&ledger, 2, LIMIT, 0));
    tick(1);
    EXPECT(ledger_renew(&ledger, 1) && ledger_is_waiting(&ledger, 2));
}

TEST(abandoned_claims_lapse_together_and_make_room_in_a_full_queue)
{
    open_ledger(0);
    for (ledger_claim_id id = 1; id <= LEDGER_CLAIMS_MAX + 1; id++) {
        EXPECT(ledger_reserve(&ledger, id, LIMIT, 0) == (id == 1));
    }
    for (size_t i = 0; i <= LEDGER_LAPSE_TICKS; i++) {
        EXPECT(ledger_is_waiting(&ledger, 9) && ledger_is_waiting(&ledger, LEDGER_CLAIMS_MAX + 1));
        tick(1);
    }
    EXPECT(ledger.claim_count == 1 && ledger_renew(&ledger, 9));
    EXPECT(!ledger_is_waiting(&ledger, LEDGER_CLAIMS_MAX + 1));
}

TEST(a_large_cache_fills_the_room_for_commands_down_to_its_minimum)
{
    open_ledger(0);
    ledger.room_min = 40;
    EXPECT(ledger_room(&ledger, 0) == LIMIT / LEDGER_ROOM_PART);
    table->max = CAPACITY;
    tick(3);
    EXPECT(table->used > CAPACITY - CAPACITY / 8 && ledger_room(&ledger, 0) < 100);
    EXPECT(ledger_reserve(&ledger, 1, 400, 0) && table->used < CAPACITY - 500);
    ledger_release(&ledger, 1);
    tick(3);
    EXPECT(table->used > CAPACITY - CAPACITY / 8);
}

TEST(only_a_command_that_cannot_wait_makes_eviction_urgent)
{
    open_ledger(300);
    EXPECT(ledger_reserve(&ledger, 1, LIMIT, 0));
    ledger_release(&ledger, 1);
    EXPECT(ledger.taken > 0 && ledger.urgent == 0);
    ledger_take(&ledger, LIMIT / 2);
    EXPECT(ledger.urgent == LIMIT / 2 && ledger.taken >= LIMIT);
    tick(1);
    EXPECT(ledger.taken == 0 && ledger.urgent == 0);
}

TEST(a_step_that_cannot_wait_evicts_only_what_it_needs_and_nothing_in_vain)
{
    open_ledger(300);
    ledger.room_min = 40;
    table->max = CAPACITY;
    tick(3);
    const uint64_t full = table->used;
    EXPECT(ledger_unused(&ledger, 400) >= 400 && table->used > full - 500);
    tick(3);
    EXPECT(ledger_unused(&ledger, CAPACITY - 200) < CAPACITY - 200 && table->used > full - 100);
    tick(3);
    resident = 600; /* The ledger has not measured this yet. */
    EXPECT(ledger_unused(&ledger, 500) >= 500 && table->used > full / 2);
    EXPECT(ledger_unused(&ledger, CAPACITY - 700) >= CAPACITY - 700);
}
