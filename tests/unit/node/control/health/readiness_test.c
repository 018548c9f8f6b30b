/* node/control/health/readiness: who waits for a node to be ready may stop the next one. */
#include "base/err.h"
#include "harness/cluster_maps.h"
#include "harness/node_inside.h"
#include "harness/root_world.h"
#include "harness/test.h"

#include <stdio.h>

#define KEYS        24
#define PATIENCE_MS 60000

static struct world world;
static keyspace_id leaderless;

static struct node *node_at(node_id place)
{
    return world.places[place].node;
}

static bool is_ready(node_id place)
{
    char reason[READINESS_TEXT_SIZE];
    struct node *node = node_at(place);
    const bool is = node->ctx->booted && node_is_ready(node->control, false, reason);
    REQUIRE(is || !node->ctx->booted || reason[0] != '\0');
    return is;
}

static void ask(node_id place, struct answer *answer, struct request request, unsigned number)
{
    char key[16];
    (void)snprintf(key, sizeof key, "key%u", number);
    const struct bytes args[] = {bytes_of_text(key), bytes_of_text("value")};
    request.args = args;
    request.arg_count = request.op == OP_SET ? 2 : request.op == OP_GET ? 1 : 0;
    answer_ask(&world, place, answer, request, 0);
    answer_wait(&world, answer);
}

/* The value, or an error when `may_refuse`; never nil. */
static void expect_found(node_id place, struct request request, unsigned number, bool may_refuse)
{
    struct answer answer = {0};
    request.op = OP_GET;
    ask(place, &answer, request, number);
    REQUIRE(answer.item.kind == REPLY_BULK || (may_refuse && answer.item.kind == REPLY_ERROR));
    answer_deinit(&answer);
}

/* The weakest reads of both engines. */
static void expect_no_gap(node_id place, unsigned number)
{
    expect_found(place, (struct request){.level = LEVEL_LOCAL}, number, true);
    expect_found(place, (struct request){.level = LEVEL_CAUSAL}, number, true);
    expect_found(place, (struct request){.level = LEVEL_ONE, .keyspace = leaderless}, number, true);
    struct answer answer = {0};
    ask(place, &answer, (struct request){.op = OP_DBSIZE, .level = LEVEL_LOCAL}, 0);
    REQUIRE(answer.item.kind == REPLY_ERROR || answer.item.integer == KEYS);
    answer_deinit(&answer);
}

static void wait_ready(node_id place, bool reads)
{
    const uint64_t until_ms = world.now_ms + PATIENCE_MS;
    for (unsigned number = 0; !is_ready(place); number++) {
        REQUIRE(world.now_ms < until_ms);
        world_step(&world);
        if (reads && node_at(place)->ctx->booted) {
            expect_no_gap(place, number % KEYS);
        }
    }
}

static void open_cluster(size_t count, uint8_t leaderless_rf)
{
    world_prepare(&world, count);
    world.dials = true;
    world.options.rejoin = true;
    world.options.shard_count = 4;
    world.options.replication = 3;
    world.options.dead_after_ms = 2000;
    world.options.quiet_after_ms = 500;
    root_open(&world);
    struct cluster_command command = {.kind = CLUSTER_COMMAND_CREATE,
                                      .made_for = root_map(&world)->version,
                                      .keyspace = maps_keyspace(1, CLUSTER_PLACEMENT_SLOTS, 2)};
    command.keyspace.engine = CLUSTER_ENGINE_LEADERLESS;
    command.keyspace.level = CLUSTER_LEVEL_CAUSAL;
    command.keyspace.floor = CLUSTER_LEVEL_ONE;
    command.keyspace.replication = leaderless_rf;
    REQUIRE(root_change(&world, 1, &command) == Q_OK);
    leaderless = cluster_map_keyspace_by_number(root_map(&world), 1)->id;
    world_run_for(&world, 1000);
    for (unsigned number = 0; number < 2 * KEYS; number++) {
        struct answer answer = {0};
        const struct request set = {.op = OP_SET,
                                    .keyspace = number < KEYS ? KEYSPACE_NONE : leaderless,
                                    .level = number < KEYS ? LEVEL_DEFAULT : LEVEL_ALL};
        ask(1, &answer, set, number % KEYS);
        REQUIRE(answer_starts(&answer, "OK"));
        answer_deinit(&answer);
    }
    world_run_for(&world, 200);
    for (node_id place = 1; place <= count; place++) {
        wait_ready(place, false);
    }
}

static void replace(node_id place)
{
    world_crash(&world, place, 0);
    world_wipe(&world, place);
    world_start(&world, place);
}

/* No group counts a node that is gone, or has fewer replicas than at first. */
static void expect_full_strength(node_id place)
{
    const struct cluster_map *map = node_map(node_at(place)->ctx);
    REQUIRE(map->root.replicas.count == world.count);
    for (size_t i = 0; i <= map->shard_count; i++) {
        const struct cluster_members *replicas =
            i == 0 ? &map->root.replicas : &map->shards[i - 1].replicas;
        REQUIRE(replicas->count >= 3);
        for (size_t k = 0; k < replicas->count; k++) {
            REQUIRE(cluster_map_node(map, replicas->nodes[k])->state == CLUSTER_NODE_NORMAL);
        }
    }
}

/* Returns how many nodes the cluster has had. */
static node_id replace_all(size_t count, uint8_t leaderless_rf)
{
    open_cluster(count, leaderless_rf);
    for (node_id place = 1; place <= count; place++) {
        replace(place);
        wait_ready(place, true);
        expect_full_strength(place);
    }
    for (unsigned number = 0; number < KEYS; number++) {
        expect_found(1, (struct request){.level = LEVEL_LINEARIZABLE}, number, false);
        expect_found(1, (struct request){.level = LEVEL_QUORUM, .keyspace = leaderless}, number,
                     false);
    }
    const node_id had = node_map(node_at(1)->ctx)->next_node - 1;
    world_close(&world);
    return had;
}

TEST(three_nodes_are_replaced_one_by_one_and_no_read_misses_a_key)
{
    EXPECT(replace_all(3, CLUSTER_RF_ALL) == 6);
}

TEST(five_nodes_are_replaced_one_by_one_and_no_read_misses_a_key)
{
    EXPECT(replace_all(5, 3) == 10);
}

TEST(a_restarted_node_is_ready_when_it_has_caught_up)
{
    open_cluster(3, 3);
    world_crash(&world, 3, 0);
    for (unsigned number = 0; number < KEYS; number++) {
        struct answer answer = {0};
        ask(1, &answer, (struct request){.op = OP_SET}, number);
        answer_deinit(&answer);
    }
    world_run_for(&world, 3000);
    world_start(&world, 3);
    EXPECT(!is_ready(3));
    wait_ready(3, false);
    for (group_id group = 0; group <= 4; group++) {
        const struct raft *raft = node_raft(node_at(3)->groups, group);
        REQUIRE(raft->leader != NODE_NONE);
        EXPECT(raft->applied_index >= node_raft(node_at(1)->groups, group)->commit_index);
    }
    world_close(&world);
}

TEST(nodes_stay_and_become_ready_while_another_one_is_down)
{
    open_cluster(5, 3);
    world_crash(&world, 5, 0);
    for (int i = 0; i < 8000; i++) {
        world_step(&world);
        REQUIRE(is_ready(1) && is_ready(2) && is_ready(3) && is_ready(4));
    }
    world_crash(&world, 4, 0);
    world_start(&world, 4);
    wait_ready(4, false);
    EXPECT(is_ready(1));
    world_close(&world);
}
