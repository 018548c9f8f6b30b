/* Q.HOLDEXPIRY and Q.RESUMEEXPIRY cover the whole keyspace, whenever it is resharded. */
#include "db/machine/migration/staging.h"
#include "harness/root_world.h"
#include "unit/node/router/caller.h"

#include <stdio.h>

#define PATIENCE_MS 60000
/* Of two shards, the first has "b" and the second has "a". */
#define COUNT_KEYS "EXISTS a b"

static struct world world;

static void open_world(uint16_t shard_count)
{
    world_prepare(&world, 3);
    world.options.shard_count = shard_count;
    world.options.purge_max = 1;
    root_open(&world);
    world_run_for(&world, 2000);
}

static void hold_overdue_keys(void)
{
    REQUIRE(node_says(&world, 1, "Q.HOLDEXPIRY", "1"));
    REQUIRE(node_says(&world, 1, "SET a v PX 1", "OK"));
    REQUIRE(node_says(&world, 1, "SET b v PX 1", "OK"));
}

static void begin_reshard(uint16_t shard_count)
{
    struct cluster_command reshard = {.kind = CLUSTER_COMMAND_RESHARD,
                                      .made_for = root_map(&world)->keyspaces[0].changed,
                                      .keyspace = root_map(&world)->keyspaces[0]};
    reshard.keyspace.shard_count = shard_count;
    REQUIRE(root_change(&world, root_leader(&world), &reshard) == Q_OK);
}

static void finish_reshard(void)
{
    for (int i = 0; root_map(&world)->keyspaces[0].next_count > 0; i++) {
        REQUIRE(i < PATIENCE_MS);
        world_step(&world);
    }
    world_run_for(&world, 500);
}

/* Each key of the tag expires a millisecond after the one before, from `time` on. */
static void set_keys(const char *tag, int count, const char *option, int time)
{
    for (int i = 0; i < count; i++) {
        char line[64];
        (void)snprintf(line, sizeof line, "SET {%s}%d v %s %d", tag, i, option, time + i);
        REQUIRE(node_says(&world, 1, line, "OK"));
    }
}

TEST(new_shards_inherit_a_hold)
{
    open_world(1);
    hold_overdue_keys();
    begin_reshard(3);
    finish_reshard();
    EXPECT(node_says(&world, 1, COUNT_KEYS, "2"));
    EXPECT(node_says(&world, 1, "Q.RESUMEEXPIRY", "3"));
    EXPECT(node_says(&world, 1, COUNT_KEYS, "0"));
    world_close(&world);
}

TEST(a_held_key_survives_its_move_to_a_shard_whose_hold_has_a_later_time)
{
    open_world(2);
    REQUIRE(node_says(&world, 1, "SET b v EX 1000", "OK"));
    REQUIRE(node_says(&world, 1, "Q.HOLDEXPIRY", "2"));
    REQUIRE(node_says(&world, 1, "SET a v PXAT 5", "OK"));
    REQUIRE(node_says(&world, 1, "GET a", "v"));
    begin_reshard(1);
    finish_reshard();
    EXPECT(node_says(&world, 1, COUNT_KEYS, "2"));
    world_close(&world);
}

TEST(more_held_keys_than_a_purge_passes_survive_such_a_move)
{
    world_prepare(&world, 3);
    world.options.shard_count = 2;
    root_open(&world);
    world_run_for(&world, 2000);
    REQUIRE(node_says(&world, 1, "SET b v EX 1000", "OK"));
    REQUIRE(node_says(&world, 1, "Q.HOLDEXPIRY", "2"));
    set_keys("a", 3000, "PXAT", 5);
    begin_reshard(1);
    finish_reshard();
    EXPECT(node_says(&world, 1, "DBSIZE", "3001"));
    world_close(&world);
}

static enum world_verdict lose_writes_to_source(struct world *unused,
                                                const struct world_message *message)
{
    (void)unused;
    struct reader r = reader_of(bytes_of(message->body, message->size));
    (void)read_bytes(&r, PEER_HEADER_SIZE + 8 + 4); /* The id and the timeout precede the group. */
    const enum peer_message_type type = world_message_type(message);
    const bool is_forward = type == PEER_FORWARD || type == PEER_FORWARD_ORDERED;
    return is_forward && read_u32(&r) == GROUP_FIRST ? WORLD_DROP : WORLD_PASS;
}

TEST(a_new_shard_that_was_resumed_before_its_source_inherits_no_hold)
{
    open_world(1);
    hold_overdue_keys();
    struct replica *source = shard_at(&world, world_leader(&world));
    const node_id other = node_beside(&world, world_leader(&world), true);
    begin_reshard(2);
    for (int i = 0; source->machine.slot_copy == NULL; i++) {
        REQUIRE(i < PATIENCE_MS);
        world_step(&world);
    }
    world.judge = lose_writes_to_source;
    struct answer answer = {0};
    answer_ask(&world, other, &answer, (struct request){.op = command_rows[CMD_Q_RESUMEEXPIRY].op},
               0);
    EXPECT(answer_says(&world, &answer, "OUTCOMEUNKNOWN"));
    finish_reshard();
    world.judge = NULL;
    EXPECT(node_says(&world, 1, "Q.RESUMEEXPIRY", "1"));
    answer_deinit(&answer);
    world_close(&world);
}

TEST(a_resume_that_a_reshard_overtakes_asks_to_be_repeated)
{
    open_world(1);
    hold_overdue_keys();
    struct caller caller = {.world = &world,
                            .node = node_beside(&world, world_leader(&world), true)};
    world.judge = lose_writes_to_source;
    const struct answer *answer = caller_send(&caller, "Q.RESUMEEXPIRY");
    begin_reshard(2);
    finish_reshard();
    REQUIRE(answer->count == 0);
    world.judge = NULL;
    EXPECT(answer_says(&world, answer, "TRYAGAIN the keyspace was resharded"));
    EXPECT(node_says(&world, 1, "Q.RESUMEEXPIRY", "2"));
    caller_close(&caller);
    world_close(&world);
}

static node_id lagging;

static enum world_verdict hide_map(struct world *unused, const struct world_message *message)
{
    (void)unused;
    const bool is_reply = world_message_type(message) == PEER_FORWARD_REPLY;
    return message->to == lagging && !is_reply ? WORLD_DROP : WORLD_PASS;
}

TEST(a_resume_fails_at_a_node_whose_map_lacks_the_reshard)
{
    world_prepare(&world, 5);
    world.options.replication = 3;
    root_open(&world);
    world_run_for(&world, 2000);
    hold_overdue_keys();
    lagging = node_beside(&world, root_leader(&world), false);
    REQUIRE(node_says(&world, lagging, COUNT_KEYS, "2"));
    world.judge = hide_map;
    const struct replica *source = shard_at(&world, world_leader(&world));
    begin_reshard(2);
    for (int i = 0; source->machine.ownership.passed < SLOT_COUNT; i++) {
        REQUIRE(i < PATIENCE_MS);
        world_step(&world);
    }
    struct answer answer = {0};
    answer_ask(&world, lagging, &answer,
               (struct request){.op = command_rows[CMD_Q_RESUMEEXPIRY].op}, 0);
    EXPECT(answer_says(&world, &answer, "TRYAGAIN the keyspace was resharded"));
    world.judge = NULL;
    finish_reshard();
    EXPECT(node_says(&world, lagging, "Q.RESUMEEXPIRY", "2"));
    answer_deinit(&answer);
    world_close(&world);
}

static bool is_target_deferring(void)
{
    struct replica *target = groups_replica(world.places[1].node->groups, GROUP_FIRST + 1);
    return target != NULL && staging_defers_any_expiry(&target->machine);
}

/* The source will not purge the frozen keys, so the target has to report their expiry. */
TEST(a_copy_defers_expiry)
{
    open_world(1);
    set_keys("a", 1000, "PX", 1000000);
    const struct machine *source = &shard_at(&world, world_leader(&world))->machine;
    begin_reshard(2);
    for (int i = 0; source->ownership.frozen == 0; i++) {
        REQUIRE(i < PATIENCE_MS);
        world_step(&world);
    }
    EXPECT(is_target_deferring());
    finish_reshard();
    EXPECT(node_says(&world, 1, "DBSIZE", "1000"));
    world_close(&world);
}
