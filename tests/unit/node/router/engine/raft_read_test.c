/* Reads that a follower forwards: which need a ReadIndex round. */
#include "unit/node/router/caller.h"

/* Returns a follower of a shard that has been quiet for a second. */
static node_id open_quiet(struct world *world)
{
    world_prepare(world, 3);
    world->options.quiet_after_ms = 200;
    for (node_id id = 1; id <= 3; id++) {
        world_start(world, id);
    }
    const node_id leader = world_settle(world);
    REQUIRE(node_says(world, leader, "SET k 1", "OK"));
    world_run_for(world, 3000);
    REQUIRE(shard_at(world, leader)->raft.quiet);
    return node_beside(world, leader, true);
}

TEST(a_linearizable_read_needs_none_and_lets_the_group_sleep)
{
    struct world world;
    const node_id follower = open_quiet(&world);
    EXPECT(node_says(&world, follower, "GET k", "1"));
    EXPECT(shard_at(&world, world_leader(&world))->raft.quiet);
    world_close(&world);
}

TEST(a_local_read_that_is_too_old_takes_one_so_that_the_next_is_local)
{
    struct world world;
    const node_id follower = open_quiet(&world);
    const struct bytes key = bytes_of_text("k");
    const struct request read = {
        .op = OP_GET, .level = LEVEL_LOCAL, .max_stale_ms = 500, .args = &key, .arg_count = 1};
    struct caller caller = {.world = &world, .node = follower, .count = 2};
    for (size_t i = 0; i < 2; i++) {
        struct answer *answer = &caller.answers[i];
        answer->request.pipeline = &caller.pipeline;
        answer_ask(&world, follower, answer, read, 0);
        EXPECT(answer_says(&world, answer, "1"));
        EXPECT((answer->request.forwarded_to != NODE_NONE) == (i == 0));
    }
    caller_close(&caller);
    world_close(&world);
}
