/* State transfers of many pages, while the shard is written to. */
#include "base/min_max.h"
#include "harness/fake_disk.h"
#include "harness/loose_world.h"
#include "harness/node_inside.h"
#include "harness/seeds.h"
#include "node/background/bulk_scan.h"
#include "node/groups/disk_space.h"

#include <stdio.h>

#define LARGE_KEYS  100
#define LARGE_SIZE  24000
#define STATE_SIZE  ((uint64_t)LARGE_KEYS * LARGE_SIZE)
#define SMALL_KEYS  40
#define PAGE_GAP_MS 40

static uint64_t page_bytes;
static uint64_t link_free_at_ms;
static int64_t counters[SMALL_KEYS];
static struct prng prng;

/* Counts the pages for node 3, and lets them arrive one by one. */
static enum world_verdict pace_pages(struct world *of, const struct world_message *message)
{
    if (message->to != 3 || message->size < LARGE_SIZE || of->cut[message->from][3]) {
        return WORLD_PASS;
    }
    page_bytes += message->size;
    link_free_at_ms = (link_free_at_ms > of->now_ms ? link_free_at_ms : of->now_ms) + PAGE_GAP_MS;
    world_post(of, message, link_free_at_ms);
    return WORLD_DROP;
}

static void keep_little(const struct world_place *place, struct node_options *options)
{
    (void)place;
    options->log_keep_bytes = 16384;
    options->value_size_max = LARGE_SIZE;
    options->checksum_every_ms = 0; /* Anti-entropy would repair what a transfer leaves out. */
}

static struct leaderless_replica *receiver(void)
{
    return groups_leaderless(loose_node(3)->groups, loose_shard());
}

static void write_one(void)
{
    static const enum op OPS[] = {OP_SET, OP_DEL, OP_SADD, OP_SREM};
    const node_id at = (node_id)prng_between(&prng, 1, 2);
    const size_t kind = prng_below(&prng, 5);
    const size_t number = prng_below(&prng, SMALL_KEYS);
    const char value[] = {(char)('a' + prng_below(&prng, 3)), '\0'};
    char key[32];
    (void)snprintf(key, sizeof key, "%zu:%zu", kind / 2, number);
    if (kind < 4) {
        const char *argument = OPS[kind] == OP_DEL ? NULL : value;
        REQUIRE(loose_run(at, OPS[kind], LEVEL_ONE, key, argument)->kind != REPLY_ERROR);
    } else {
        const struct bytes name = bytes_of_text(key);
        const struct request increment = {.op = OP_INCRBY,
                                          .level = LEVEL_ONE,
                                          .keyspace = loose,
                                          .args = &name,
                                          .arg_count = 1,
                                          .a = 1};
        answer_ask(&world, at, &answer, increment, 1000);
        while (answer.count == 0) {
            root_step(&world);
        }
        REQUIRE(answer.item.kind == REPLY_INTEGER);
        counters[number]++;
    }
    root_run_for(&world, 5);
}

static void write_for(uint64_t ms)
{
    for (const uint64_t until_ms = world.now_ms + ms; world.now_ms < until_ms;) {
        write_one();
    }
}

static void write_until_sent(uint64_t bytes)
{
    for (int i = 0; page_bytes < bytes; i++) {
        REQUIRE(i < 3000);
        write_one();
    }
}

/* Node 3 has missed more than the streams hold, and is reachable again. */
static void open_behind(uint64_t seed)
{
    static char large[LARGE_SIZE + 1];
    memset(large, 'v', LARGE_SIZE);
    memset(counters, 0, sizeof counters);
    prng_init(&prng, seed);
    page_bytes = 0;
    link_free_at_ms = 0;
    loose_open_tweaked(3, 3, keep_little);
    struct cluster_command alter = {.kind = CLUSTER_COMMAND_ALTER,
                                    .keyspace = *cluster_map_keyspace(root_map(&world), loose)};
    alter.made_for = alter.keyspace.changed;
    alter.keyspace.value_size_max = LARGE_SIZE;
    REQUIRE(root_change(&world, 1, &alter) == Q_OK);
    loose_set(1, LEVEL_ALL, "k", "the clocks are set");
    write_for(300);
    loose_cut_off(3, true);
    for (int i = 0; i < LARGE_KEYS; i++) {
        char key[32];
        (void)snprintf(key, sizeof key, "large:%d", i);
        loose_set((node_id)(1 + i % 2), LEVEL_ONE, key, large);
    }
    root_run_for(&world, 2500);
    world.judge = pace_pages;
    loose_cut_off(3, false);
}

static void finish_and_compare(void)
{
    for (int i = 0; receiver()->transfer != NULL || receiver()->resume.current.place != 0; i++) {
        REQUIRE(i < 3000);
        write_one();
    }
    root_run_for(&world, 3000);
    REQUIRE(loose_agrees());
    for (size_t i = 0; i < SMALL_KEYS; i++) {
        char key[32];
        char sum[32];
        (void)snprintf(key, sizeof key, "2:%zu", i);
        (void)snprintf(sum, sizeof sum, "%lld", (long long)counters[i]);
        REQUIRE(loose_holds(3, LEVEL_ONE, key, counters[i] > 0 ? sum : NULL));
    }
    loose_close();
}

static uint64_t memory_of_senders(void)
{
    return bulk_scans_memory(loose_node(1)->ctx->scans) +
           bulk_scans_memory(loose_node(2)->ctx->scans);
}

TEST(one_scan_brings_the_writes_that_are_made_during_it)
{
    open_behind(1);
    write_until_sent(STATE_SIZE / 2);
    const uint32_t scans = loose_node(3)->leaderless->fetches;
    EXPECT(memory_of_senders() % (UINT64_C(1) << 20) !=
           0); /* Each running slice counts as 1 MiB. */
    write_for(2000);
    EXPECT(receiver()->transfer == NULL && loose_node(3)->leaderless->fetches == scans);
    EXPECT(memory_of_senders() == 0);
    EXPECT(page_bytes < STATE_SIZE * 11 / 10);
    finish_and_compare();
}

static bool is_slow(void *context)
{
    (void)context;
    return false;
}

static void start_fetch(void *context, struct fetch *fetch)
{
    struct fetch **pending = context;
    REQUIRE(*pending == NULL && fetch->run != NULL);
    *pending = fetch;
}

TEST(a_page_is_read_once_by_another_thread_however_long_that_takes)
{
    struct fetch *pending = NULL;
    const struct fetcher fetcher = {.context = &pending, .is_slow = is_slow, .start = start_fetch};
    open_behind(1);
    world.places[1].env.fetcher = &fetcher;
    world.places[2].env.fetcher = &fetcher;
    for (int i = 0; i < 10000 && pending == NULL; i++) {
        root_step(&world);
    }
    REQUIRE(pending != NULL);
    root_run_for(&world, 2000); /* The receiver repeats its question. */
    REQUIRE(page_bytes == 0);
    world.places[1].env.fetcher = NULL;
    world.places[2].env.fetcher = NULL;
    pending->run(pending);
    bulk_scans_fetched(pending);
    root_run_for(&world, 20);
    EXPECT(page_bytes > 0);
    finish_and_compare();
}

static uint64_t page_delay_ms;

static enum world_verdict delay_pages(struct world *of, const struct world_message *message)
{
    if (message->to != 3 || message->size < LARGE_SIZE) {
        return WORLD_PASS;
    }
    world_post(of, message, of->now_ms + page_delay_ms);
    return WORLD_DROP;
}

TEST(a_transfer_ends_although_each_page_arrives_after_its_source_was_given_up)
{
    for (page_delay_ms = 7000; page_delay_ms <= 21000; page_delay_ms *= 3) {
        open_behind(5);
        world.judge = delay_pages;
        for (int i = 0; i < 40 && !loose_agrees(); i++) {
            root_run_for(&world, page_delay_ms);
        }
        EXPECT(loose_agrees());
        loose_close();
    }
}

TEST(a_transfer_resumes_after_a_long_cut)
{
    open_behind(2);
    write_until_sent(STATE_SIZE * 9 / 10);
    loose_cut_off(3, true);
    write_for(6000);
    page_bytes = 0;
    loose_cut_off(3, false);
    write_until_sent(1);
    finish_and_compare();
    EXPECT(page_bytes < STATE_SIZE * 8 / 10);
}

TEST(a_transfer_resumes_after_its_receiver_has_lost_power)
{
    open_behind(3);
    write_until_sent(STATE_SIZE * 9 / 10);
    world_crash(&world, 3, 0);
    page_bytes = 0;
    root_start(&world, 3);
    EXPECT(receiver()->resume.current.place > 0);
    finish_and_compare();
    EXPECT(page_bytes < STATE_SIZE * 8 / 10);
}

TEST(replicas_agree_whatever_interrupts_a_transfer)
{
    for (uint64_t seed = 0; seed < seeds_count(2, 40); seed++) {
        open_behind(100 + seed);
        world.twice_percent = 10;
        world.delay_max_ms = 4;
        /* The senders differ in what they have. */
        world_cut(&world, 1, 2, seed % 2 == 1);
        write_until_sent(1);
        for (int i = 0; i < 3; i++) {
            write_for(prng_between(&prng, 40, 200));
            const node_id sender = (node_id)prng_between(&prng, 0, 2);
            if (sender == NODE_NONE) {
                world_crash(&world, 3, prng_below(&prng, 3));
                root_start(&world, 3);
            } else {
                world_cut(&world, sender, 3, true);
                write_for(prng_chance(&prng, 1, 2) ? 5100 : prng_below(&prng, 2000));
                world_cut(&world, sender, 3, false);
            }
        }
        world_cut(&world, 1, 2, false);
        write_for(1000);
        finish_and_compare();
        EXPECT(page_bytes >= STATE_SIZE);
    }
}

TEST(a_stalled_engine_is_not_written_to_and_holds_the_sender_back)
{
    static struct fake_disk disk = {.usage.free = UINT32_MAX};
    const struct disk_probe probe = fake_disk_probe(&disk);
    disk.is_stalled = true;
    open_behind(4);
    node_watch_disk(loose_node(3)->groups, &probe);
    const raft_index applied = receiver()->machine.meta.applied_index;
    write_until_sent(1);
    root_run_for(&world, 1000);
    EXPECT(receiver()->machine.meta.applied_index == applied && page_bytes < STATE_SIZE / 2);
    disk.is_stalled = false;
    finish_and_compare();
}

TEST(the_sender_keeps_more_writes_for_a_receiver_that_pauses)
{
    static struct fake_disk disk = {.usage.free = UINT32_MAX};
    static char value[1000];
    const struct disk_probe probe = fake_disk_probe(&disk);
    open_behind(5);
    node_watch_disk(loose_node(3)->groups, &probe);
    write_until_sent(1);
    disk.is_stalled = true;
    root_run_for(&world, 300);
    const uint32_t scans = loose_node(3)->leaderless->fetches;
    memset(value, 'v', sizeof value - 1);
    for (int i = 0; i < 25; i++) {
        loose_set(1, LEVEL_ONE, "k", value);
    }
    root_run_for(&world, 2500);
    disk.is_stalled = false;
    write_for(2000);
    EXPECT(receiver()->transfer == NULL && loose_node(3)->leaderless->fetches == scans);
    finish_and_compare();
}

#define MANY_KEYS  20000
#define BATCH_KEYS 100

static void set_batch(int first, const char *value)
{
    static struct answer answers[BATCH_KEYS];
    for (int i = 0; i < BATCH_KEYS; i++) {
        char key[32];
        (void)snprintf(key, sizeof key, "many:%d", first + i);
        const struct bytes args[] = {bytes_of_text(key), bytes_of_text(value)};
        const struct request request = {
            .op = OP_SET, .level = LEVEL_ONE, .keyspace = loose, .args = args, .arg_count = 2};
        answers[i] = (struct answer){0};
        answer_ask(&world, 1, &answers[i], request, 1000);
    }
    for (int i = 0; i < BATCH_KEYS; i++) {
        answer_wait(&world, &answers[i]);
        REQUIRE(answers[i].item.kind == REPLY_STATUS);
        answer_deinit(&answers[i]);
    }
}

static bool is_filled(void)
{
    return receiver()->jump_index != 0 &&
           receiver()->machine.meta.applied_index >= receiver()->jump_index;
}

/* Node 3 has missed many small keys, and is reachable again. */
static void open_behind_many_keys(void (*tweak)(const struct world_place *, struct node_options *))
{
    static char value[200];
    memset(value, 'v', sizeof value - 1);
    loose_open_tweaked(3, 3, tweak);
    loose_set(1, LEVEL_ALL, "k", "the clocks are set");
    loose_cut_off(3, true);
    for (int i = 0; i < MANY_KEYS; i += BATCH_KEYS) {
        set_batch(i, value);
    }
    root_run_for(&world, 2500);
    loose_cut_off(3, false);
}

/* Transfers many small keys to node 3. Returns the steps of the world from its first page on. */
static uint64_t transfer_many_keys(bool has_client)
{
    open_behind_many_keys(keep_little);
    uint64_t steps = 0;
    raft_index most = 0;
    for (int i = 0; !is_filled(); i++) {
        REQUIRE(i < 20000);
        const raft_index before = receiver()->machine.meta.applied_index;
        if (has_client) {
            REQUIRE(loose_holds(3, LEVEL_ONE, "absent", NULL));
        }
        root_step(&world);
        most = max_u64(most, receiver()->machine.meta.applied_index - before);
        steps += most > 0;
    }
    print_message("# %llu steps, at most %llu versions in one\n", (unsigned long long)steps,
                  (unsigned long long)most);
    REQUIRE(receiver()->last >= MANY_KEYS);
    /* A part in each turn and after each sync. A page has over 1,000. */
    REQUIRE(most <= UINT64_C(4) * 64);
    root_run_for(&world, 1000);
    REQUIRE(loose_agrees());
    loose_close();
    return steps;
}

TEST(pages_are_applied_in_small_parts_and_with_rests_beside_clients)
{
    const uint64_t alone = transfer_many_keys(false);
    EXPECT(alone < MANY_KEYS / 64 * 5 / 4);
    const uint64_t beside_client = transfer_many_keys(true);
    EXPECT(beside_client > 2 * alone && beside_client < 5 * alone);
}

static void limit_rate(const struct world_place *place, struct node_options *options)
{
    keep_little(place, options);
    options->background_rate = (uint64_t)32 << 20;
}

/* Returns the most entries that node 3 logs in one step of a transfer. */
static raft_index largest_page(bool has_writer)
{
    open_behind_many_keys(limit_rate);
    raft_index most = 0;
    for (int i = 0; !is_filled(); i++) {
        REQUIRE(i < 20000);
        const raft_index before = receiver()->last;
        if (has_writer) {
            loose_set(1, LEVEL_ONE, "k", "again");
        }
        root_step(&world);
        most = max_u64(most, receiver()->last - before);
    }
    root_run_for(&world, 1000);
    REQUIRE(loose_agrees());
    loose_close();
    return most;
}

TEST(pages_are_small_only_while_the_shard_has_clients)
{
    EXPECT(largest_page(false) > 1000);
    EXPECT(largest_page(true) < 300);
}

#define TURN_MS     10
#define TURN_WRITES 400

static void keep_more(const struct world_place *place, struct node_options *options)
{
    limit_rate(place, options);
    options->log_keep_bytes = (uint64_t)2 << 20;
}

/* One long turn of each node. Node 1 takes 40,000 writes a second, and node 3 has a reader. */
static void run_saturated_turn(int turn)
{
    static struct answer answers[TURN_WRITES + 1];
    for (int i = 0; i <= TURN_WRITES; i++) {
        char key[32];
        (void)snprintf(key, sizeof key, "many:%d", (turn * TURN_WRITES + i) % MANY_KEYS);
        const struct bytes args[] = {bytes_of_text(key), bytes_of_text("new")};
        const bool writes = i < TURN_WRITES;
        const struct request request = {.op = writes ? OP_SET : OP_GET,
                                        .level = LEVEL_ONE,
                                        .keyspace = loose,
                                        .args = args,
                                        .arg_count = writes ? 2 : 1};
        answers[i] = (struct answer){0};
        answer_ask(&world, writes ? 1 : 3, &answers[i], request, 1000);
    }
    world.now_ms += TURN_MS - 1;
    root_step(&world);
    for (int i = 0; i <= TURN_WRITES; i++) {
        answer_wait(&world, &answers[i]);
        REQUIRE(answers[i].item.kind != REPLY_ERROR);
        answer_deinit(&answers[i]);
    }
}

TEST(one_transfer_fills_a_saturated_receiver_under_heavy_writes)
{
    open_behind_many_keys(keep_more);
    for (int i = 0; receiver()->transfer == NULL; i++) {
        REQUIRE(i < 20000);
        root_step(&world);
    }
    const uint32_t scans = loose_node(3)->leaderless->fetches;
    int turn = 0;
    while (turn < 300 && !is_filled()) {
        run_saturated_turn(turn++);
    }
    print_message("# %d turns\n", turn);
    EXPECT(turn < 100);
    for (int i = 0; i < 50; i++) {
        run_saturated_turn(turn++);
    }
    EXPECT(receiver()->last == receiver()->machine.meta.applied_index);
    root_run_for(&world, 1000);
    EXPECT(loose_node(3)->leaderless->fetches == scans && loose_agrees());
    loose_close();
}
