/* A transaction across shards that waits for memory, on a node that compacts without a break. */
#include "base/resources/ledger.h"
#include "db/script/evaluate.h"
#include "node/router/cross_shard/stats.h"
#include "unit/node/router/caller.h"

#define LIMIT    ((uint64_t)4 << 20)
#define CAPACITY (2 * LIMIT)
#define T(text)  bytes_of_text(text)
/* Longer than a request may take with all its extensions. */
#define WAIT_MS_MAX 400000

static struct world world;
static struct memory_ledger *ledger;
static uint64_t compaction_ms;
static uint64_t compaction_end_ms;

/* No compaction fits beside a claim, and the next one is always waiting. */
static void sync_compactions(void *unused)
{
    (void)unused;
    if (world.now_ms >= compaction_end_ms && ledger->terms.start_max >= CAPACITY) {
        compaction_end_ms = world.now_ms + compaction_ms;
    }
    const bool is_running = world.now_ms < compaction_end_ms;
    ledger->accounts[LEDGER_COMPACTION].used = is_running ? CAPACITY : 0;
    ledger->compaction_wanted = is_running ? 0 : CAPACITY;
}

/* Runs a script on the keys "a" and "b", while each sync of the log takes `sync_ms`. */
static bool script_says(const char *code, uint64_t sync_ms, const char *wanted)
{
    const struct script_sha sha = script_sha_of(T(code));
    const struct bytes args[] = {
        script_sha_bytes(&sha), T(code), T(""), T(""), T(""), T("2"), T("a"), T("b")};
    struct world_place *place = &world.places[1];
    struct answer answer = {0};
    answer_ask(&world, 1, &answer, (struct request){.op = OP_SCRIPT, .args = args, .arg_count = 8},
               0);
    for (uint64_t ms = 0, held_ms = 0; answer.count == 0 && ms < WAIT_MS_MAX; ms++) {
        place->disk_holds = true;
        world_step(&world);
        place->disk_holds = false;
        if (place->job && ++held_ms >= sync_ms) {
            held_ms = 0;
            world_do_job(place);
        }
    }
    const bool is_same = answer_says(&world, &answer, wanted);
    answer_deinit(&answer);
    return is_same;
}

/* The list "b" is larger than what a command may read without a claim. */
static void open_compacting(uint64_t each_ms)
{
    world_prepare(&world, 1);
    world.options.shard_count = 2;
    world.options.command_memory_max = LIMIT;
    world.options.request_timeout_ms = 30000;
    world_start(&world, 1);
    world_run_for(&world, 2000);
    for (int i = 0; i < 12; i++) {
        REQUIRE(script_says("for i = 1, 100 do redis.call('RPUSH', 'b', string.rep('x', 1000)) end",
                            0, "nil"));
    }
    compaction_ms = each_ms;
    compaction_end_ms = 0;
    ledger = world.places[1].node->ctx->ledger;
    ledger_open(ledger, CAPACITY, LIMIT, (struct ledger_host){.sync = sync_compactions});
}

static const char SEARCH[] = "redis.call('LPOS', 'b', 'y') return redis.call('INCR', 'a')";

TEST(a_transaction_gets_memory_although_its_claim_lapses_during_each_renewal_of_its_locks)
{
    for (uint64_t sync_ms = 100; sync_ms <= 1000; sync_ms += 300) {
        for (uint64_t each_ms = 1000; each_ms <= 16000; each_ms *= 4) {
            open_compacting(each_ms);
            EXPECT(script_says(SEARCH, sync_ms, "1") && ledger->waits_total > 0);
            EXPECT(node_cross_shard_stats(world.places[1].node->router).restarts == 0);
            world_close(&world);
        }
    }
}

TEST(a_transaction_that_never_gets_memory_is_refused_and_releases_its_keys)
{
    open_compacting(WAIT_MS_MAX);
    EXPECT(script_says(SEARCH, 700, "TRYAGAIN"));
    EXPECT(ledger->claim_count == 0 && node_says(&world, 1, "INCR a", "1"));
    world_close(&world);
}
