/* Expiry in a cluster: ticks of an idle leader, reads that wait for one, clocks that jump. */
#include "harness/node_inside.h"
#include "harness/node_world.h"

static raft_index last_index(const struct world *world, node_id id)
{
    return node_raft(world->places[id].node->groups, GROUP_FIRST)->log.last_index;
}

static const struct machine *machine_at(const struct world *world, node_id id)
{
    return &groups_replica(world->places[id].node->groups, GROUP_FIRST)->machine;
}

static void ask(
    struct world *world, node_id id, struct answer *answer, struct request request, const char *key)
{
    const struct bytes args[] = {bytes_of_text(key), bytes_of_text("v")};
    request.args = args;
    request.arg_count = request.op == OP_SET ? 2 : request.op == OP_DBSIZE ? 0 : 1;
    answer_ask(world, id, answer, request, 0);
}

static void do_one(struct world *world, node_id id, struct request request, const char *key)
{
    struct answer answer = {0};
    ask(world, id, &answer, request, key);
    answer_wait(world, &answer);
    REQUIRE(answer.item.kind != REPLY_ERROR);
    answer_deinit(&answer);
}

static void set_for(struct world *world, node_id id, const char *key, int64_t ms)
{
    do_one(world, id, (struct request){.op = OP_SET, .flags = REQUEST_EXPIRES, .a = ms}, key);
}

/* What a read says, after however long. */
static struct reply_item read_at(struct world *world, node_id id, enum op op, enum level level)
{
    struct answer answer = {0};
    ask(world, id, &answer, (struct request){.op = op, .level = level, .a = 1}, "k");
    answer_wait(world, &answer);
    REQUIRE(answer.item.kind != REPLY_ERROR);
    const struct reply_item item = answer.item;
    answer_deinit(&answer);
    return item;
}

static bool all_are_empty(const struct world *world)
{
    for (node_id id = 1; id <= world->count; id++) {
        if (machine_at(world, id)->meta.expiring_count > 0) {
            return false;
        }
    }
    return true;
}

TEST(an_idle_leader_ticks_once_when_a_key_is_due)
{
    struct world world;
    world_open(&world, 3);
    const node_id leader = world_settle(&world);
    set_for(&world, leader, "k", 500);
    world_run_for(&world, 400);
    const raft_index before = last_index(&world, leader);
    EXPECT(!all_are_empty(&world));
    world_run_for(&world, 1600);
    EXPECT(last_index(&world, leader) == before + 1);
    EXPECT(all_are_empty(&world));
    world_close(&world);
}

TEST(nothing_due_means_no_tick)
{
    struct world world;
    world_open(&world, 3);
    const node_id leader = world_settle(&world);
    do_one(&world, leader, (struct request){.op = OP_SET}, "plain");
    const raft_index plain = last_index(&world, leader);
    world_run_for(&world, 2000);
    EXPECT(last_index(&world, leader) == plain);
    /* A key that no longer expires is no reason, nor one that is far from it. */
    set_for(&world, leader, "far", 3600000);
    set_for(&world, leader, "k", 300);
    do_one(&world, leader, (struct request){.op = OP_PERSIST}, "k");
    const raft_index before = last_index(&world, leader);
    world_run_for(&world, 2000);
    EXPECT(last_index(&world, leader) == before);
    EXPECT(machine_at(&world, leader)->meta.expiring_count == 1);
    world_close(&world);
}

TEST(ticks_come_at_most_ten_times_a_second)
{
    struct world world;
    world_open(&world, 3);
    const node_id leader = world_settle(&world);
    const char *keys[] = {"a", "b", "c", "d", "e", "f", "g", "h", "i", "j"};
    for (size_t i = 0; i < 10; i++) {
        do_one(&world, leader,
               (struct request){.op = OP_SET,
                                .flags = REQUEST_EXPIRES | REQUEST_ABSOLUTE,
                                .a = (int64_t)(WORLD_WALL_MS + world.now_ms + 1000 + i * 20)},
               keys[i]);
    }
    const raft_index before = last_index(&world, leader);
    world_run_for(&world, 2000);
    EXPECT(all_are_empty(&world));
    EXPECT(last_index(&world, leader) - before <= 4);
    world_close(&world);
}

TEST(a_tick_that_does_not_commit_is_not_proposed_again)
{
    struct world world;
    world_open(&world, 3);
    const node_id leader = world_settle(&world);
    set_for(&world, leader, "k", 100);
    const raft_index before = last_index(&world, leader);
    for (node_id id = 1; id <= 3; id++) {
        world_cut(&world, leader, id, true);
    }
    world_run_for(&world, 600);
    EXPECT(last_index(&world, leader) == before + 1);
    world_close(&world);
}

TEST(a_busy_shard_does_not_tick)
{
    struct world world;
    world_open(&world, 3);
    const node_id leader = world_settle(&world);
    set_for(&world, leader, "k", 300);
    const raft_index before = last_index(&world, leader);
    raft_index writes = 0;
    for (int i = 0; i < 100; i++) {
        do_one(&world, leader, (struct request){.op = OP_SET}, "busy");
        writes++;
    }
    EXPECT(all_are_empty(&world));
    EXPECT(last_index(&world, leader) - before <= writes + 1);
    world_close(&world);
}

/* All clocks step, and the nodes have noticed; the leader does not tick before `tick_in_ms`. */
static void step_clocks(struct world *world, node_id leader, int64_t ahead_ms, uint64_t tick_in_ms)
{
    groups_replica(world->places[leader].node->groups, GROUP_FIRST)->requests->tick_at_ms =
        world->now_ms + tick_in_ms;
    for (node_id id = 1; id <= world->count; id++) {
        world->places[id].wall_ahead_ms = ahead_ms;
    }
    world_run_for(world, 300);
}

TEST(a_read_that_meets_a_due_key_waits_for_the_tick)
{
    static const enum op ops[] = {OP_GET, OP_EXISTS, OP_TTL, OP_DBSIZE, OP_TYPE};
    for (size_t i = 0; i < sizeof ops / sizeof ops[0]; i++) {
        struct world world;
        struct answer answer = {0};
        world_open(&world, 3);
        const node_id leader = world_settle(&world);
        set_for(&world, leader, "k", 60000);
        step_clocks(&world, leader, 60000, 320);
        /* Local reads go by shard time as it is. */
        EXPECT(read_at(&world, leader, OP_EXISTS, LEVEL_LOCAL).integer == 1);
        const node_id asked = i % 2 == 0 ? leader : world_other(&world, leader, leader);
        ask(&world, asked, &answer, (struct request){.op = ops[i], .a = ops[i] == OP_TTL}, "k");
        EXPECT(answer.count == 0);
        /* Set back, it does not leave the read without an answer. */
        world_run_for(&world, 30);
        world.places[leader].wall_ahead_ms = -5000;
        answer_wait(&world, &answer);
        EXPECT(answer.item.kind == REPLY_NIL || answer.item.integer == 0 ||
               answer.item.integer == -2 || answer_starts(&answer, "none"));
        EXPECT(machine_ms(machine_at(&world, leader)) >= WORLD_WALL_MS + 60000);
        answer_deinit(&answer);
        world_close(&world);
    }
}

static void hold_disks(struct world *world, bool hold)
{
    for (node_id id = 1; id <= world->count; id++) {
        world->places[id].disk_holds = hold;
    }
}

/* The entry is stamped before the time that the read waits for, and leaves no reason to tick. */
TEST(a_waiting_read_is_answered_when_an_earlier_entry_removes_the_due_key)
{
    for (int deletes = 0; deletes < 2; deletes++) {
        struct world world;
        struct answer deleted = {0};
        struct answer answer = {0};
        world_open(&world, 3);
        const node_id leader = world_settle(&world);
        set_for(&world, leader, "k", 100);
        hold_disks(&world, true);
        if (deletes) {
            ask(&world, leader, &deleted, (struct request){.op = OP_DEL}, "k");
        }
        world_run_for(&world, 150);
        ask(&world, leader, &answer, (struct request){.op = deletes ? OP_EXISTS : OP_DBSIZE}, "k");
        world_run_for(&world, 50);
        EXPECT(answer.count == 0 &&
               !list_is_empty(&groups_replica(world.places[leader].node->groups, GROUP_FIRST)
                                   ->requests->due_reads));
        hold_disks(&world, false);
        answer_wait(&world, &answer);
        EXPECT(answer.item.kind == REPLY_INTEGER && answer.item.integer == 0);
        answer_deinit(&answer);
        answer_deinit(&deleted);
        world_close(&world);
    }
}

static enum world_verdict drop_clock_samples(struct world *world,
                                             const struct world_message *message)
{
    (void)world;
    return world_message_type(message) == PEER_CLOCK ? WORLD_DROP : WORLD_PASS;
}

/* Without samples of the other clocks, each leader goes by its own. */
static void open_with_own_clocks(struct world *world)
{
    world_prepare(world, 3);
    world->judge = drop_clock_samples;
    for (node_id id = 1; id <= 3; id++) {
        world_start(world, id);
    }
}

TEST(a_read_that_waits_for_a_tick_follows_the_leader)
{
    struct world world;
    struct answer answer = {0};
    open_with_own_clocks(&world);
    const node_id leader = world_settle(&world);
    set_for(&world, leader, "k", 60000);
    world.places[leader].wall_ahead_ms = 60000;
    /* No tick yet, as if one had just been. */
    groups_replica(world.places[leader].node->groups, GROUP_FIRST)->requests->tick_at_ms =
        world.now_ms + 2000;
    ask(&world, leader, &answer, (struct request){.op = OP_GET}, "k");
    for (int i = 0; i < 1000 && answer.request.state != REQUEST_DUE; i++) {
        world_step(&world);
    }
    EXPECT(answer.request.state == REQUEST_DUE && answer.count == 0);
    /* The next leader's clock has not got there. */
    for (node_id id = 1; id <= 3; id++) {
        world_cut(&world, leader, id, true);
    }
    world_run_for(&world, 2000);
    const node_id next = world_leader(&world);
    EXPECT(next != leader && answer.count == 0);
    for (node_id id = 1; id <= 3; id++) {
        world_cut(&world, leader, id, false);
    }
    answer_wait(&world, &answer);
    EXPECT(answer_starts(&answer, "v"));
    answer_deinit(&answer);
    world_close(&world);
}

TEST(what_one_leader_let_go_does_not_come_back_with_the_next)
{
    struct world world;
    open_with_own_clocks(&world);
    const node_id leader = world_settle(&world);
    set_for(&world, leader, "k", 60000);
    world.places[leader].wall_ahead_ms = 3600000;
    EXPECT(read_at(&world, leader, OP_GET, LEVEL_DEFAULT).kind == REPLY_NIL);
    const node_id next = world_other(&world, leader, leader);
    node_transfer(world.places[leader].node->groups, GROUP_FIRST, next);
    for (int i = 0; i < 5000 && world_leader(&world) != next; i++) {
        world_step(&world);
    }
    EXPECT(world_settle(&world) == next);
    EXPECT(read_at(&world, next, OP_GET, LEVEL_DEFAULT).kind == REPLY_NIL);
    /* Time goes on from there: a second of it is more than a second of the wall's. */
    set_for(&world, next, "k", 1000);
    world_run_for(&world, 5000);
    EXPECT(read_at(&world, next, OP_TTL, LEVEL_DEFAULT).integer > 900);
    world_close(&world);
}

TEST(remaining_times_are_by_the_leaders_clock_or_by_shard_time)
{
    struct world world;
    world_open(&world, 3);
    const node_id leader = world_settle(&world);
    set_for(&world, leader, "k", 10000);
    world_run_for(&world, 3000);
    const int64_t left = read_at(&world, leader, OP_TTL, LEVEL_DEFAULT).integer;
    EXPECT(left > 6000 && left <= 7000);
    EXPECT(read_at(&world, leader, OP_TTL, LEVEL_LOCAL).integer == 10000);
    world_close(&world);
}
