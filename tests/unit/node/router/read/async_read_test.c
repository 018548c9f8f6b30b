/* Reads that wait for the disk outside the loop, with a fetcher that the test drives. */
#include "harness/node_inside.h"
#include "harness/node_world.h"
#include "node/router/read/async_read.h"

struct disk {
    struct world world;
    node_id at;
    struct fetcher fetcher;
    struct list fetches;
    int misses; /* So many further tries miss. */
};

static bool is_slow(void *context)
{
    (void)context;
    return false; /* Nothing is warmed: each try is a client's read. */
}

static void begin_try(void *context)
{
    (void)context;
}

static bool end_try(void *context, struct engine_miss *out_miss)
{
    struct disk *disk = context;
    *out_miss = (struct engine_miss){.key = bytes_of_text("row")};
    return disk->misses-- > 0;
}

static void start(void *context, struct fetch *fetch)
{
    struct disk *disk = context;
    list_append(&disk->fetches, &fetch->link);
}

static void set(struct disk *disk, node_id at, const char *value)
{
    struct answer answer = {0};
    answer_set(&disk->world, at, &answer, "k", value);
    answer_wait(&disk->world, &answer);
    REQUIRE(answer_starts(&answer, "OK"));
    answer_deinit(&answer);
}

static void disk_open(struct disk *disk)
{
    *disk = (struct disk){.fetcher = {.context = disk,
                                      .is_slow = is_slow,
                                      .begin_try = begin_try,
                                      .end_try = end_try,
                                      .start = start}};
    list_init(&disk->fetches);
    world_open(&disk->world, 3);
    disk->at = world_settle(&disk->world);
    disk->world.places[disk->at].env.fetcher = &disk->fetcher;
    set(disk, disk->at, "old");
}

/* A GET that misses so often, and is waiting for the first time. */
static void get_cold(struct disk *disk, struct answer *answer, struct request get, int misses)
{
    const struct bytes key = bytes_of_text("k");
    get.op = OP_GET;
    get.args = &key;
    get.arg_count = 1;
    disk->misses = misses;
    answer_ask(&disk->world, disk->at, answer, get, 3000);
    world_run_for(&disk->world, 50);
    REQUIRE(answer->count == 0 && !list_is_empty(&disk->fetches));
}

static void end_fetches(struct disk *disk, bool has_failed)
{
    while (!list_is_empty(&disk->fetches)) {
        struct fetch *fetch = LIST_ITEM(disk->fetches.next, struct fetch, link);
        list_remove(&fetch->link);
        fetch->has_failed = has_failed;
        router_fetched(disk->world.places[disk->at].node->router, fetch);
        world_step(&disk->world);
    }
}

TEST(others_are_served_while_a_read_waits_and_it_sees_the_state_of_its_return)
{
    struct disk disk;
    disk_open(&disk);
    struct answer cold = {0};
    struct answer warm = {0};
    get_cold(&disk, &cold, (struct request){0}, 1);
    answer_get(&disk.world, disk.at, &warm, "k");
    answer_wait(&disk.world, &warm);
    set(&disk, disk.at, "new");
    EXPECT(answer_starts(&warm, "old") && cold.count == 0);
    end_fetches(&disk, false);
    EXPECT(answer_starts(&cold, "new"));
    answer_deinit(&cold);
    answer_deinit(&warm);
    world_close(&disk.world);
}

TEST(a_waiting_read_ends_by_its_deadline_or_its_cancellation_or_with_the_node)
{
    struct disk disk;
    disk_open(&disk);
    struct answer answers[3] = {0};
    get_cold(&disk, &answers[0], (struct request){0}, 1);
    get_cold(&disk, &answers[1], (struct request){0}, 1);
    router_cancel(disk.world.places[disk.at].node->router, &answers[1].request);
    answer_wait(&disk.world, &answers[0]);
    EXPECT(answer_starts(&answers[0], "TRYAGAIN reading from the disk took longer"));
    end_fetches(&disk, false);
    EXPECT(answers[0].count == 1 && answers[1].count == 0);
    get_cold(&disk, &answers[2], (struct request){0}, 1);
    world_close(&disk.world);
    EXPECT(answer_starts(&answers[2], "CLUSTERDOWN"));
    for (size_t i = 0; i < 3; i++) {
        answer_deinit(&answers[i]);
    }
}

TEST(a_read_that_always_misses_or_whose_fetch_fails_is_done_in_the_loop)
{
    struct disk disk;
    disk_open(&disk);
    for (int fails = 0; fails < 2; fails++) {
        struct answer answer = {0};
        get_cold(&disk, &answer, (struct request){0}, 1000);
        end_fetches(&disk, fails == 1);
        EXPECT(answer_starts(&answer, "old") && disk.misses > (fails == 1 ? 990 : 900));
        answer_deinit(&answer);
    }
    world_close(&disk.world);
}

TEST(a_confirmed_read_is_answered_though_its_node_leads_no_more)
{
    struct disk disk;
    disk_open(&disk);
    struct answer answer = {0};
    get_cold(&disk, &answer, (struct request){0}, 1);
    for (node_id id = 1; id <= 3; id++) {
        world_cut(&disk.world, disk.at, id, id != disk.at);
    }
    world_run_for(&disk.world, 1500);
    EXPECT(node_raft(disk.world.places[disk.at].node->groups, GROUP_FIRST)->role != RAFT_LEADER);
    end_fetches(&disk, false);
    EXPECT(answer_starts(&answer, "old"));
    answer_deinit(&answer);
    world_close(&disk.world);
}

TEST(a_local_read_has_its_age_checked_again)
{
    struct disk disk;
    disk_open(&disk);
    struct answer answer = {0};
    get_cold(&disk, &answer, (struct request){.level = LEVEL_LOCAL, .max_stale_ms = 500}, 1);
    for (node_id id = 1; id <= 3; id++) {
        world_cut(&disk.world, disk.at, id, id != disk.at);
    }
    world_run_for(&disk.world, 1500);
    end_fetches(&disk, false);
    EXPECT(answer_starts(&answer, "TRYAGAIN local data may be older"));
    answer_deinit(&answer);
    world_close(&disk.world);
}
