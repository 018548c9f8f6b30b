/* Leaderless keyspaces get another number of shards while they are used. */
#include "base/err.h"
#include "harness/loose_world.h"
#include "harness/node_inside.h"

#include <stdio.h>

#define PATIENCE_MS 30000
#define KEYS        60

static const struct cluster_keyspace *keyspace(void)
{
    return cluster_map_keyspace(root_map(&world), loose);
}

static int reshard(uint16_t shards)
{
    struct cluster_command command = {
        .kind = CLUSTER_COMMAND_RESHARD,
        .made_for = keyspace()->changed,
        .keyspace = *keyspace(),
    };
    command.keyspace.shard_count = shards;
    return root_change(&world, 1, &command);
}

static void wait_for_shards(uint16_t shards)
{
    for (int i = 0; i < PATIENCE_MS; i++) {
        size_t count = 0;
        for (node_id at = 1; at <= world.count; at++) {
            const struct node *node = loose_node(at);
            const struct cluster_keyspace *here =
                node != NULL ? cluster_map_keyspace(node->ctx->view.map, loose) : NULL;
            count += node == NULL || (here->shard_count == shards && here->next_count == 0);
        }
        if (count == world.count) {
            return;
        }
        root_step(&world);
    }
    test_failed("the keyspace has that number of shards", __FILE__, __LINE__);
}

static const char *key_text(int i)
{
    static char text[16];
    (void)snprintf(text, sizeof text, "k%d", i);
    return text;
}

static void set_keys(enum level level, const char *value)
{
    for (int i = 0; i < KEYS; i++) {
        loose_set((node_id)(1 + i % 3), level, key_text(i), value);
    }
}

static bool have_keys(enum level level, const char *value)
{
    bool have = true;
    for (int i = 0; i < KEYS && have; i++) {
        have = loose_holds((node_id)(1 + (i + 1) % 3), level, key_text(i), value);
    }
    return have;
}

TEST(a_keyspace_has_more_shards_and_then_fewer)
{
    loose_open(3, 3, 2);
    set_keys(LEVEL_QUORUM, "value");
    REQUIRE(loose_run(1, OP_DEL, LEVEL_QUORUM, "k7", NULL)->integer == 1);
    REQUIRE(reshard(5) == Q_OK);
    wait_for_shards(5);
    EXPECT(loose_holds(2, LEVEL_QUORUM, "k7", NULL));
    loose_set(2, LEVEL_QUORUM, "k7", "value");
    EXPECT(have_keys(LEVEL_QUORUM, "value"));
    loose_settle();
    REQUIRE(reshard(1) == Q_OK);
    wait_for_shards(1);
    EXPECT(have_keys(LEVEL_CAUSAL, "value"));
    loose_settle();
    EXPECT(root_map(&world)->keyspace_count == 2);
    root_run_for(&world, 10000); /* Nobody has anything to say any more. */
    EXPECT(leaderless_shards_pace_ms(loose_node(1)->leaderless) == 0 &&
           leaderless_shards_pace_ms(loose_node(3)->leaderless) == 0);
    loose_close();
}

/* Each write is confirmed or refused, and none that was confirmed is lost. */
TEST(writes_go_on_while_it_is_resharded)
{
    static const uint16_t SHARDS[] = {4, 1, 3};
    struct token token = {0};
    loose_open(3, 2, 2);
    answer.request.token = &token;
    char value[32] = "";
    int writes = 0;
    for (int i = 0; i < 3; i++) {
        REQUIRE(reshard(SHARDS[i]) == Q_OK);
        do {
            const int key = writes++ % KEYS;
            (void)snprintf(value, sizeof value, "%d.%d", i, writes);
            loose_set((node_id)(1 + writes % 3), writes % 2 == 0 ? LEVEL_CAUSAL : LEVEL_QUORUM,
                      key_text(key), value);
            REQUIRE(
                loose_holds((node_id)(1 + (writes + 1) % 3), LEVEL_CAUSAL, key_text(key), value));
        } while (keyspace()->next_count != 0 && writes < 3000);
        wait_for_shards(SHARDS[i]);
        EXPECT(loose_holds(2, LEVEL_CAUSAL, key_text((writes - 1) % KEYS), value));
    }
    EXPECT(writes > 3);
    loose_close();
}

TEST(what_was_written_on_one_side_only_comes_along)
{
    loose_open(3, 3, 1);
    set_keys(LEVEL_ALL, "old");
    loose_cut_off(3, true);
    root_run_for(&world, 2000);
    loose_set(3, LEVEL_ONE, "k1", "alone");
    loose_set(1, LEVEL_QUORUM, "k2", "together");
    REQUIRE(reshard(3) == Q_OK);
    root_run_for(&world, 10000);
    EXPECT(keyspace()->next_count == 3); /* Nobody waits for it, and nothing is given up. */
    loose_set(1, LEVEL_QUORUM, "k3", "together");
    loose_cut_off(3, false);
    wait_for_shards(3);
    EXPECT(loose_holds(1, LEVEL_QUORUM, "k1", "alone"));
    EXPECT(loose_holds(3, LEVEL_QUORUM, "k2", "together"));
    EXPECT(loose_holds(3, LEVEL_QUORUM, "k3", "together"));
    loose_close();
}

/* Others have it by way of a read, and no vector tells of it. */
TEST(what_only_a_lost_node_had_comes_along_when_somebody_has_read_it)
{
    loose_open(4, 3, 1);
    const struct cluster_members replicas =
        cluster_map_shard(root_map(&world), loose_shard())->replicas;
    const node_id lost = replicas.nodes[replicas.nodes[0] == 1];
    const node_id reader = replicas.nodes[2];
    set_keys(LEVEL_ALL, "old");
    for (node_id at = 1; at <= 4; at++) {
        loose_node(at)->ctx->options.watch_ms = 100;
        loose_node(at)->ctx->options.resume_delay_ms = 3000;
        loose_node(at)->ctx->options.dead_after_ms = 1000;
    }
    loose_cut_off(lost, true);
    REQUIRE(reshard(2) == Q_OK);
    root_run_for(&world, 3000); /* The successors have seen the others, and wait for this one. */
    loose_set(lost, LEVEL_ONE, "k1", "seen");
    loose_cut_off(lost, false);
    for (int i = 0; i < 20 && !loose_holds(reader, LEVEL_ALL, "k1", "seen"); i++) {
        root_run_for(&world, 100);
    }
    EXPECT(loose_holds(reader, LEVEL_ALL, "k1", "seen"));
    world_crash(&world, lost, 0);
    const struct cluster_node *member = cluster_map_node(root_map(&world), lost);
    struct cluster_command command = {
        .kind = CLUSTER_COMMAND_STATE, .made_for = member->changed, .node = *member};
    command.node.state = CLUSTER_NODE_REMOVING;
    REQUIRE(root_change(&world, reader, &command) == Q_OK);
    wait_for_shards(2);
    EXPECT(loose_holds(reader, LEVEL_QUORUM, "k1", "seen"));
    EXPECT(loose_holds(reader, LEVEL_ALL, "k2", "old"));
    loose_close();
}

TEST(a_node_may_crash_at_any_moment)
{
    for (uint64_t after_ms = 0; after_ms < 1500; after_ms += 97) {
        loose_open(3, 3, 1);
        set_keys(LEVEL_ALL, "value");
        REQUIRE(reshard(2) == Q_OK);
        root_run_for(&world, after_ms);
        const node_id victim = (node_id)(1 + after_ms % 3);
        world_crash(&world, victim, after_ms % 2 == 0 ? 0 : SIZE_MAX);
        root_run_for(&world, 3000);
        root_start(&world, victim);
        wait_for_shards(2);
        EXPECT(have_keys(LEVEL_QUORUM, "value"));
        loose_settle();
        loose_close();
    }
}

TEST(it_can_be_called_off_until_it_is_done)
{
    loose_open(3, 3, 2);
    set_keys(LEVEL_ALL, "value");
    loose_cut_off(3, true);
    REQUIRE(reshard(4) == Q_OK);
    root_run_for(&world, 1000);
    REQUIRE(reshard(2) == Q_OK);
    loose_cut_off(3, false);
    root_run_for(&world, 2000);
    wait_for_shards(2);
    EXPECT(have_keys(LEVEL_QUORUM, "value"));
    EXPECT(root_map(&world)->keyspace_count == 2 && root_map(&world)->shard_count == 3);
    loose_close();
}
