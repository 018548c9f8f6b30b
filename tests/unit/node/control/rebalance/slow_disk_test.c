/* Leaders and the speed of their disks. The tests state how long each node's log writes take. */
#include "base/err.h"
#include "harness/node_inside.h"
#include "harness/root_world.h"
#include "harness/test.h"
#include "node/control/rebalance/slow_disk.h"

static struct world world;

static raft_term term(void)
{
    return node_raft(world.places[1].node->groups, CLUSTER_GROUP_FIRST)->hard.term;
}

/* Node 1 is the preferred leader. */
static void open_world(void)
{
    world_prepare(&world, 3);
    world.options.prefer_after_ms = 500;
    root_open(&world);
    world_run_for(&world, 3000);
    REQUIRE(world_settle(&world) == 1);
}

static void write_for(int seconds, uint64_t first_ms, uint64_t second_ms, uint64_t third_ms)
{
    const uint64_t took_ms[] = {0, first_ms, second_ms, third_ms};
    for (int i = 0; i < seconds; i++) {
        struct answer answer = {0};
        answer_set(&world, 2, &answer, "key", "value");
        answer_wait(&world, &answer);
        REQUIRE(answer.item.kind == REPLY_STATUS);
        answer_deinit(&answer);
        world_run_for(&world, 200);
        for (node_id id = 1; id <= 3; id++) {
            slow_disk_note_write(world.places[id].node->control, took_ms[id] * 1000);
        }
        world_run_for(&world, 800);
    }
}

TEST(a_slow_leader_hands_over_once_and_returns_later_after_each_relapse)
{
    open_world();
    const raft_term before = term();
    write_for(7, 300, 2, 2);
    EXPECT(world_leader(&world) != 1 && root_leader(&world) != 1);
    write_for(35, 20, 2, 2); /* Neither slow nor good. */
    world_run_for(&world, 35000);
    write_for(25, 2, 2, 2);
    EXPECT(term() == before + 1);
    write_for(10, 2, 2, 2);
    EXPECT(world_leader(&world) == 1);
    write_for(7, 300, 2, 2);
    write_for(45, 2, 2, 2);
    EXPECT(world_leader(&world) != 1 && term() == before + 3);
    world_close(&world);
}

TEST(a_node_recovers_although_one_peer_is_still_much_faster)
{
    open_world();
    write_for(7, 300, 15, 1);
    EXPECT(world_leader(&world) != 1);
    write_for(36, 15, 15, 1);
    EXPECT(world_leader(&world) == 1);
    world_close(&world);
}

TEST(shared_load_small_differences_and_short_stalls_move_no_leader)
{
    open_world();
    const raft_term before = term();
    write_for(8, 900, 300, 400);
    write_for(8, 15, 0, 0);
    for (int i = 0; i < 3; i++) {
        write_for(4, 900, 2, 2);
        write_for(1, 2, 2, 2);
    }
    write_for(8, 300, 300, 2); /* Any majority has a slow disk. */
    EXPECT(term() == before);
    world_close(&world);
}

TEST(a_slow_leader_stays_if_it_is_pinned)
{
    open_world();
    const struct cluster_command pin = {.kind = CLUSTER_COMMAND_PIN_LEADER,
                                        .made_for = root_map(&world)->shards[0].changed,
                                        .group = CLUSTER_GROUP_FIRST,
                                        .node.id = 1};
    REQUIRE(root_change(&world, 1, &pin) == Q_OK);
    write_for(8, 300, 2, 2);
    EXPECT(world_leader(&world) == 1);
    world_close(&world);
}
