/* node: only a follower that nobody waits for yields the processor while it applies entries. */
#include "harness/node_world.h"
#include "harness/test.h"

#define WRITES 200

static size_t yields[4]; /* By node. */

static uint64_t yield_ms;

static void count_yield(void *context)
{
    const struct world_place *place = context;
    yields[place->id]++;
    place->world->now_ms += yield_ms;
}

/* One write each millisecond, at the leader and, if asked, at the followers too. Returns the
 * follower with the slower disk. */
static node_id write_steadily(bool at_all_nodes)
{
    static struct world world;
    static struct answer answers[WRITES][3];
    world_prepare(&world, 3);
    world.options.linger_ms = 10; /* Longer than a commit takes here. */
    for (node_id id = 1; id <= 3; id++) {
        world_start(&world, id);
    }
    const node_id leader = world_settle(&world);
    const node_id slow = leader % 3 + 1;
    for (node_id id = 1; id <= 3; id++) {
        world.places[id].env.yield = count_yield;
        yields[id] = 0;
    }
    for (size_t i = 0; i < WRITES; i++) {
        for (node_id id = 1; id <= 3; id++) {
            answer_set(&world, at_all_nodes ? id : leader, &answers[i][id - 1], "key", "value");
        }
        world.places[slow].disk_holds = i % 3 != 0;
        world_step(&world);
    }
    world.places[slow].disk_holds = false;
    for (node_id id = 1; id <= 3; id++) {
        world.places[id].env.yield = NULL;
    }
    for (size_t i = 0; i < (size_t)WRITES * 3; i++) {
        struct answer *answer = &answers[i / 3][i % 3];
        answer_wait(&world, answer);
        REQUIRE(answer_starts(answer, "OK"));
        answer_deinit(answer);
    }
    world_close(&world);
    return slow;
}

TEST(the_spare_follower_yields_and_the_others_do_not)
{
    const node_id slow = write_steadily(false);
    EXPECT(yields[slow] > 1 && yields[1] + yields[2] + yields[3] == yields[slow]);
}

TEST(after_a_slow_yield_there_is_a_pause)
{
    yield_ms = 6;
    (void)write_steadily(false);
    yield_ms = 0;
    EXPECT(yields[1] + yields[2] + yields[3] == 1);
}

TEST(a_follower_with_requests_of_its_own_does_not_yield)
{
    (void)write_steadily(true);
    EXPECT(yields[1] + yields[2] + yields[3] == 0);
}

TEST_MAIN(CASE(the_spare_follower_yields_and_the_others_do_not),
          CASE(after_a_slow_yield_there_is_a_pause),
          CASE(a_follower_with_requests_of_its_own_does_not_yield))
