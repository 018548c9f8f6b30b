/* node/router/scan/scan_snapshot: when one is taken, and for how long it is held. */
#include "node/router/scan/scan_snapshot.h"
#include "unit/node/router/two_databases.h"

struct page {
    struct node_request request;
    bool is_answered;
    int64_t keys; /* -1 = NOSNAPSHOT. */
    int64_t cursor;
};

static void on_page(struct node_request *request, struct bytes reply)
{
    struct page *page = request->owner;
    struct reader r = reader_of(reply);
    struct reply_item item = {.integer = -1};
    for (int i = 0; i < 3 && !reply_is_error(reply, "NOSNAPSHOT"); i++) {
        REQUIRE(reply_read(&r, &item));
        REQUIRE(i != 1 || bytes_to_int64(item.bytes, &page->cursor));
    }
    page->is_answered = true;
    page->keys = item.integer;
}

static int64_t count_keys(struct world *world, struct scan_snapshot *snapshot)
{
    const struct bytes all = bytes_of_text("*");
    struct page page = {.request = {.done = on_page, .owner = &page}};
    page.request.request = (struct request){.op = OP_SCAN, .b = 10, .args = &all, .arg_count = 1};
    scan_snapshot_read(snapshot, &page.request);
    for (int i = 0; i < 10000 && !page.is_answered; i++) {
        world_step(world);
    }
    REQUIRE(page.is_answered);
    return page.keys;
}

static struct scan_snapshot *begin(struct world *world, node_id id, enum level level, uint32_t ms)
{
    const struct node_request like = {.request = {.level = level}, .timeout_ms = ms};
    return scan_snapshot_new(world->places[id].node->router, &like);
}

static void set(struct world *world, node_id id, const char *key)
{
    struct answer answer = {0};
    answer_set(world, id, &answer, key, "v");
    answer_wait(world, &answer);
    answer_deinit(&answer);
}

/* That node hears answers to its requests, and no entries. */
static enum world_verdict starve(struct world *world, const struct world_message *message)
{
    const node_id *id = world->judge_context;
    const bool passes = message->to != *id || world_message_type(message) == PEER_FORWARD_REPLY;
    return passes ? WORLD_PASS : WORLD_DROP;
}

TEST(a_follower_that_lags_gives_no_older_state_than_the_level_allows)
{
    struct world world;
    world_open(&world, 3);
    const node_id leader = world_settle(&world);
    node_id follower = world_other(&world, leader, leader);
    world.judge = starve;
    world.judge_context = &follower;
    set(&world, leader, "a");
    struct scan_snapshot *local = begin(&world, follower, LEVEL_LOCAL, 0);
    struct scan_snapshot *hasty = begin(&world, follower, LEVEL_LINEARIZABLE, 30);
    struct scan_snapshot *patient = begin(&world, follower, LEVEL_LINEARIZABLE, 0);
    EXPECT(count_keys(&world, local) == 0);
    EXPECT(count_keys(&world, hasty) == -1);
    world.judge = NULL;
    EXPECT(count_keys(&world, patient) == 1);
    scan_snapshot_free(local);
    scan_snapshot_free(hasty);
    scan_snapshot_free(patient);
    world_close(&world);
}

TEST(a_snapshot_ends_with_its_time_or_its_node)
{
    struct world world;
    world_open(&world, 1);
    const node_id id = world_settle(&world);
    set(&world, id, "a");
    struct scan_snapshot *first = begin(&world, id, LEVEL_LINEARIZABLE, 0);
    EXPECT(count_keys(&world, first) == 1);
    const uint64_t until_ms = world.now_ms + SCAN_SNAPSHOT_MS;
    set(&world, id, "b");
    world_run_for(&world, until_ms - 1 - world.now_ms);
    EXPECT(count_keys(&world, first) == 1);
    world_step(&world);
    EXPECT(count_keys(&world, first) == -1);
    struct scan_snapshot *second = begin(&world, id, LEVEL_LINEARIZABLE, 0);
    EXPECT(count_keys(&world, second) == 2);
    world_crash(&world, id, 0);
    EXPECT(count_keys(&world, second) == -1);
    scan_snapshot_free(first);
    scan_snapshot_free(second);
    world_close(&world);
}

TEST(a_snapshot_of_several_shards_has_a_renamed_key_once)
{
    static struct world world;
    open_databases(&world, 3, 4);
    (void)run_in(&world, 0, OP_SET, "k0 1");
    world.delay_max_ms = 8;
    struct renamer renamer = {0};
    const struct bytes all = bytes_of_text("*");
    for (int i = 0; i < 30; i++) {
        struct scan_snapshot *snapshot = begin(&world, (node_id)(1 + i % 3), LEVEL_LINEARIZABLE, 0);
        struct page page = {.request = {.done = on_page, .owner = &page}};
        int64_t keys = 0;
        do {
            page.is_answered = false;
            page.request.request = (struct request){
                .op = OP_SCAN, .a = page.cursor, .b = 10, .args = &all, .arg_count = 1};
            scan_snapshot_read(snapshot, &page.request);
            for (int step = 0; step < 10000 && !page.is_answered; step++) {
                keep_renaming(&world, &renamer);
                world_step(&world);
            }
            REQUIRE(page.is_answered && page.keys >= 0);
            keys += page.keys;
        } while (page.cursor != 0);
        EXPECT(keys == 1);
        scan_snapshot_free(snapshot);
    }
    EXPECT(renamer.count > 10);
    answer_wait(&world, &renamer.answer);
    answer_deinit(&renamer.answer);
    world_close(&world);
}
