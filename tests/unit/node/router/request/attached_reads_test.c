/* Reads between the writes of a pipeline: they hold up nothing, and see exactly their place. */
#include "node/router/engine/raft_engine.h"
#include "unit/node/router/caller.h"

static const char *const COMMANDS[] = {"SET k 1",  "GET k", "INCR k", "GET k",
                                       "STRLEN k", "DEL k", "GET k"};
static const char *const REPLIES[] = {"OK", "1", "2", "2", "1", "1", "nil"};
#define COUNT (sizeof COMMANDS / sizeof COMMANDS[0])

static void send_all(struct caller *caller)
{
    for (size_t i = 0; i < COUNT; i++) {
        (void)caller_send(caller, COMMANDS[i]);
    }
}

/* Closes the world. */
static bool ends_with_right_replies(struct caller *caller)
{
    bool are_right = true;
    for (size_t i = 0; i < COUNT; i++) {
        are_right = answer_says(caller->world, &caller->answers[i], REPLIES[i]) && are_right;
    }
    caller_close(caller);
    world_close(caller->world);
    return are_right;
}

static enum request_state state_of(const struct caller *caller, size_t i)
{
    return caller->answers[i].request.state;
}

TEST(at_the_leader_all_writes_are_proposed_at_once)
{
    struct world world;
    struct caller caller = {.world = &world, .node = open_one_shard(&world, 3)};
    send_all(&caller);
    EXPECT(state_of(&caller, 1) == REQUEST_ATTACHED && state_of(&caller, 2) == REQUEST_PROPOSED);
    EXPECT(state_of(&caller, 5) == REQUEST_PROPOSED && state_of(&caller, 6) == REQUEST_HELD);
    EXPECT(ends_with_right_replies(&caller));
}

TEST(at_a_follower_all_writes_are_forwarded_at_once)
{
    struct world world;
    const node_id leader = open_one_shard(&world, 3);
    struct caller caller = {.world = &world, .node = node_beside(&world, leader, true)};
    send_all(&caller);
    EXPECT(state_of(&caller, 4) == REQUEST_ATTACHED && state_of(&caller, 5) == REQUEST_FORWARDED);
    EXPECT(ends_with_right_replies(&caller));
}

TEST(a_node_without_a_replica_waits_for_each_run)
{
    struct world world;
    const node_id leader = open_one_shard(&world, 5);
    struct caller caller = {.world = &world, .node = node_beside(&world, leader, false)};
    send_all(&caller);
    EXPECT(state_of(&caller, 1) == REQUEST_HELD && state_of(&caller, 2) == REQUEST_HELD);
    EXPECT(ends_with_right_replies(&caller));
}

TEST(the_leader_may_die_at_any_step)
{
    for (int steps = 0; steps < 12; steps++) {
        struct world world;
        const node_id leader = open_one_shard(&world, 3);
        struct caller caller = {.world = &world, .node = node_beside(&world, leader, true)};
        send_all(&caller);
        for (int i = 0; i < steps; i++) {
            world_step(&world);
        }
        world_crash(&world, leader, 0);
        EXPECT(ends_with_right_replies(&caller));
    }
}

TEST(a_deposed_leader_serves_no_old_value)
{
    struct world world;
    const node_id leader = open_one_shard(&world, 3);
    const node_id other = node_beside(&world, leader, true);
    struct caller caller = {.world = &world, .node = leader};
    isolate(&world, leader, true);
    (void)caller_send(&caller, "SET a 1");
    const struct answer *read = caller_send(&caller, "GET ready");
    const struct answer *write = caller_send(&caller, "SET ready 3");
    EXPECT(read->request.state == REQUEST_ATTACHED);
    world_run_for(&world, 1000);
    EXPECT(node_says(&world, other, "SET ready 2", "OK"));
    EXPECT(read->count == 0);
    isolate(&world, leader, false);
    EXPECT(answer_says(&world, read, "2") && answer_says(&world, write, "OK"));
    caller_close(&caller);
    world_close(&world);
}

TEST(a_read_goes_by_the_time_of_its_write)
{
    struct world world;
    struct caller caller = {.world = &world, .node = open_one_shard(&world, 3)};
    EXPECT(node_says(&world, caller.node, "SET brief 1 PX 40", "OK"));
    (void)caller_send(&caller, "SET a 1");
    world.now_ms += 50; /* No turn, so no entry removes the key meanwhile. */
    const struct answer *read = caller_send(&caller, "GET brief");
    (void)caller_send(&caller, "SET b 1");
    EXPECT(read->request.state == REQUEST_ATTACHED && answer_says(&world, read, "nil"));
    caller_close(&caller);
    world_close(&world);
}

TEST(a_read_whose_place_is_lost_fails_instead_of_seeing_a_later_write)
{
    struct world world;
    const node_id leader = open_one_shard(&world, 3);
    struct caller caller = {.world = &world, .node = node_beside(&world, leader, true)};
    send_all(&caller);
    requests_on_quarantine(world.places[caller.node].node->router, shard_at(&world, caller.node));
    EXPECT(answer_says(&world, &caller.answers[1], "TRYAGAIN"));
    EXPECT(answer_says(&world, &caller.answers[2], "2"));
    EXPECT(answer_says(&world, &caller.answers[6], "nil"));
    caller_close(&caller);
    world_close(&world);
}

TEST(a_write_with_a_request_id_waits_for_the_read_before_it)
{
    struct world world;
    struct caller caller = {.world = &world, .node = open_one_shard(&world, 3)};
    (void)caller_send(&caller, "SET k 1");
    const struct answer *read = caller_send(&caller, "GET k");
    struct answer *write = &caller.answers[caller.count++];
    const struct bytes key = bytes_of_text("k");
    write->request.pipeline = &caller.pipeline;
    answer_ask(&world, caller.node, write,
               (struct request){
                   .op = OP_DEL, .args = &key, .arg_count = 1, .request_id = bytes_of_text("1-a")},
               0);
    EXPECT(write->request.state == REQUEST_HELD && answer_says(&world, read, "1"));
    caller_close(&caller);
    world_close(&world);
}

TEST(a_pipeline_that_halts_on_errors_sends_no_write_before_its_read_is_answered)
{
    struct world world;
    struct caller caller = {.world = &world, .node = open_one_shard(&world, 3)};
    pipeline_resume(&caller.pipeline, ON_ERROR_HALT);
    send_all(&caller);
    EXPECT(state_of(&caller, 1) == REQUEST_HELD && state_of(&caller, 2) == REQUEST_HELD);
    EXPECT(ends_with_right_replies(&caller));
}
