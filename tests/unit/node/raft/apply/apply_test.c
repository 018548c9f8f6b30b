/* Long entries of two shards, which share their node's one fiber and its memory ledger. */
#include "base/resources/ledger.h"
#include "node/groups/disk_private.h"
#include "node/raft/private.h"
#include "unit/node/router/caller.h"

#define LIMIT       ((uint64_t)4 << 20)
#define GRANT       (LIMIT / 2) /* More than a command may take without a claim. */
#define ELEMENTS    6000
#define SLICE_STEPS 300
#define SHARDS      2
/* A slice that is long enough for a command on a few short keys. */
#define ROOMY_SLICE_STEPS 4000

static struct world world;

static void keep_accounts(void *unused)
{
    (void)unused;
}

static void store_list(const char *key)
{
    static struct bytes words[1 + ELEMENTS];
    for (size_t i = 0; i <= ELEMENTS; i++) {
        words[i] = bytes_of_text(i == 0 ? key : i < ELEMENTS ? "e" : "last");
    }
    struct answer push = {0};
    answer_ask(&world, 1, &push,
               (struct request){.op = OP_RPUSH, .args = words, .arg_count = 1 + ELEMENTS}, 0);
    REQUIRE(answer_says(&world, &push, "6000"));
    answer_deinit(&push);
}

/* Starts a node whose slices are tiny, with the lists "a" and "b" in different shards. A `limit` of
 * 0 means no memory budget. */
static struct memory_ledger *open_with_lists(uint64_t limit, uint32_t slice_steps)
{
    world_prepare(&world, 1);
    world.options.shard_count = SHARDS;
    world.options.command_memory_max = limit;
    world.options.command_slice_steps = slice_steps;
    world_start(&world, 1);
    world_run_for(&world, 2000);
    store_list("a");
    store_list("b");
    struct memory_ledger *ledger = world.places[1].node->ctx->ledger;
    if (limit > 0) {
        ledger_open(ledger, 2 * limit, limit, (struct ledger_host){.sync = keep_accounts});
    }
    return ledger;
}

/* The shard whose long entry waits while that of the other is suspended, or NULL. */
static const struct replica *shard_awaiting_fiber(void)
{
    struct groups *groups = world.places[1].node->groups;
    for (group_id i = 0; i < SHARDS; i++) {
        const struct replica *shard = groups_replica(groups, GROUP_FIRST + i);
        const struct replica *other = groups_replica(groups, GROUP_FIRST + (i + 1) % SHARDS);
        if (shard->long_index > shard->raft.applied_index &&
            other->machine.meter.long_entry != NULL) {
            return shard;
        }
    }
    return NULL;
}

/* Two long entries, of which the one that waits for the fiber has a grant. */
struct contest {
    struct memory_ledger *ledger;
    struct caller callers[SHARDS];
    const struct answer *answers[SHARDS];
    const struct replica *waiter;
    ledger_claim_id claim;
};

static void begin_contest(struct contest *contest)
{
    static const char *const LINES[SHARDS] = {"LREM a 1 last", "LREM b 1 last"};
    contest->ledger = open_with_lists(LIMIT, SLICE_STEPS);
    for (size_t i = 0; i < SHARDS; i++) {
        contest->callers[i] = (struct caller){.world = &world, .node = 1};
        contest->answers[i] = caller_send(&contest->callers[i], LINES[i]);
    }
    for (int ms = 0; ms < 1000 && shard_awaiting_fiber() == NULL; ms++) {
        world_step(&world);
    }
    contest->waiter = shard_awaiting_fiber();
    REQUIRE(contest->waiter != NULL);
    /* As if an earlier try of the entry had waited for this memory. */
    contest->claim = ledger_claim_of(CLAIM_ENTRY, contest->waiter->group);
    REQUIRE(ledger_reserve(contest->ledger, contest->claim, GRANT, 0));
}

/* Runs both entries to their end. Returns the waiting one's memory when it got the fiber. */
static uint64_t end_contest(struct contest *contest)
{
    const struct meter *meter = &contest->waiter->machine.meter;
    for (int ms = 0; ms < 4000 && meter->long_entry == NULL; ms++) {
        world_step(&world);
    }
    REQUIRE(meter->long_entry != NULL);
    const uint64_t room = ledger_room(contest->ledger, contest->claim);
    for (size_t i = 0; i < SHARDS; i++) {
        REQUIRE(answer_says(&world, contest->answers[i], "1"));
        caller_close(&contest->callers[i]);
    }
    REQUIRE(contest->ledger->claim_count == 0);
    world_close(&world);
    return room;
}

TEST(a_long_entry_keeps_its_grant_until_it_gets_the_fiber)
{
    struct contest contest;
    begin_contest(&contest);
    EXPECT(end_contest(&contest) == GRANT);
}

TEST(it_keeps_the_grant_on_a_full_disk_while_the_suspended_entry_runs)
{
    struct contest contest;
    begin_contest(&contest);
    struct disk_status *status = &contest.waiter->groups->disk_space->status;
    const struct disk_status before = *status;
    for (int ms = 0; ms < 5; ms++) {
        status->level = DISK_EXHAUSTED;
        world_step(&world);
    }
    *status = before;
    EXPECT(end_contest(&contest) == GRANT);
}

TEST(it_lends_the_grant_to_a_compaction_that_waits_for_memory)
{
    struct contest contest;
    begin_contest(&contest);
    contest.ledger->compaction_wanted = 2 * LIMIT;
    for (int ms = 0; ms < 5 && !ledger_is_waiting(contest.ledger, contest.claim); ms++) {
        world_step(&world);
    }
    EXPECT(ledger_is_waiting(contest.ledger, contest.claim));
    contest.ledger->compaction_wanted = 0;
    EXPECT(end_contest(&contest) == GRANT);
}

/* Returns whether every short command was answered while the long entry was suspended. */
static bool short_entries_overtake(uint64_t limit)
{
    static const char *const LINES[] = {"COPY {b}byte {b}copy", "BITOP NOT {b}bits {b}byte",
                                        "ZUNIONSTORE {b}all 1 {b}set", "SORT {b}set STORE {b}list"};
    (void)open_with_lists(limit, ROOMY_SLICE_STEPS);
    REQUIRE(node_says(&world, 1, "APPEND {b}byte x", "1"));
    REQUIRE(node_says(&world, 1, "SADD {b}set 7", "1"));
    struct caller slow = {.world = &world, .node = 1};
    struct caller quick = {.world = &world, .node = 1};
    const struct answer *removal = caller_send(&slow, "LREM a 0 e");
    const struct groups *groups = world.places[1].node->groups;
    for (int ms = 0; ms < 1000 && groups->long_entry == NULL; ms++) {
        world_step(&world);
    }
    for (size_t i = 0; i < sizeof LINES / sizeof *LINES; i++) {
        (void)caller_send(&quick, LINES[i]);
    }
    for (size_t i = 0; i < quick.count; i++) {
        REQUIRE(answer_says(&world, &quick.answers[i], "1"));
    }
    const bool is_suspended = removal->count == 0;
    REQUIRE(answer_says(&world, removal, "5999"));
    caller_close(&slow);
    caller_close(&quick);
    world_close(&world);
    return is_suspended;
}

TEST(a_short_entry_does_not_wait_for_the_long_entry_of_another_shard)
{
    EXPECT(short_entries_overtake(0));
    EXPECT(short_entries_overtake(LIMIT));
}
