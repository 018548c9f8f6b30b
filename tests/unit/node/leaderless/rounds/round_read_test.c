/* What a leaderless read makes of tokens, and which version it tells. */
#include "harness/loose_world.h"
#include "harness/node_inside.h"

#define PATIENCE_MS 30000

static void remove_node(node_id id)
{
    const struct cluster_node *node = cluster_map_node(root_map(&world), id);
    struct cluster_command command = {
        .kind = CLUSTER_COMMAND_STATE, .made_for = node->changed, .node = *node};
    command.node.state = CLUSTER_NODE_REMOVING;
    REQUIRE(root_change(&world, root_leader(&world), &command) == Q_OK);
    for (int i = 0; i < PATIENCE_MS && cluster_map_node(root_map(&world), id) != NULL; i++) {
        root_step(&world);
    }
    REQUIRE(cluster_map_node(root_map(&world), id) == NULL);
}

TEST(a_token_that_names_a_lost_write_blocks_reads_only_until_its_node_is_removed)
{
    static const enum level levels[] = {LEVEL_CAUSAL, LEVEL_QUORUM, LEVEL_ALL};
    struct token token = {0};
    loose_open(4, 3, 1);
    const struct cluster_shard *shard = cluster_map_shard(root_map(&world), loose_shard());
    const node_id lost = shard->replicas.nodes[shard->replicas.nodes[0] == 1];
    const node_id asked = lost == 2 ? 3 : 2;
    loose_set(lost, LEVEL_ALL, "k", "kept");
    for (node_id at = 1; at <= 4; at++) {
        loose_node(at)->ctx->options.dead_after_ms = 1000;
    }
    loose_cut_off(lost, true);
    answer.request.token = &token;
    loose_set(lost, LEVEL_CAUSAL, "k", "lost");
    world_crash(&world, lost, 0);
    root_run_for(&world, 1500);
    EXPECT(loose_is_refused(loose_run(asked, OP_GET, LEVEL_CAUSAL, "k", NULL), "CAUSAL"));
    remove_node(lost);
    loose_settle();
    for (size_t i = 0; i < sizeof levels / sizeof levels[0]; i++) {
        struct token cookie = token;
        answer.request.token = &cookie;
        EXPECT(loose_holds(asked, levels[i], "k", "kept"));
    }
    loose_close();
}

static struct dot version_at(node_id at, enum op op)
{
    (void)loose_run(at, op, LEVEL_ONE, "k", NULL);
    return answer.request.version;
}

TEST(a_value_that_a_merge_has_changed_has_another_version_and_the_same_on_all_replicas)
{
    loose_open(3, 3, 1);
    loose_set(1, LEVEL_ALL, "other", "the clocks are set");
    loose_cut_off(1, true);
    EXPECT(loose_run(1, OP_SADD, LEVEL_ONE, "k", "older")->integer == 1);
    root_run_for(&world, 100);
    EXPECT(loose_run(2, OP_SADD, LEVEL_ONE, "k", "newer")->integer == 1);
    const struct dot before = version_at(2, OP_SCARD);
    loose_cut_off(1, false);
    loose_settle();
    const struct dot after = version_at(2, OP_SCARD);
    EXPECT(answer.item.integer == 2);
    EXPECT(dot_compare(after, before) != 0 && after.hlc == before.hlc);
    EXPECT(dot_compare(version_at(1, OP_SCARD), after) == 0);
    EXPECT(dot_compare(version_at(3, OP_SCARD), after) == 0);
    loose_set(3, LEVEL_ALL, "k", "text");
    const struct dot written = answer.request.version;
    EXPECT(dot_compare(version_at(1, OP_GET), written) == 0);
    loose_close();
}

TEST(the_empty_key_is_absent_at_every_level_and_node)
{
    loose_open(4, 3, 1);
    for (node_id at = 1; at <= 4; at++) {
        EXPECT(loose_holds(at, LEVEL_QUORUM, "", NULL) && loose_holds(at, LEVEL_ALL, "", NULL));
        EXPECT(loose_holds(at, LEVEL_CAUSAL, "", NULL));
    }
    loose_close();
}

TEST(a_read_whose_pipeline_halts_during_its_round_is_refused_once_and_leaves_no_round)
{
    const struct bytes key = bytes_of_text("k");
    struct pipeline pipeline = {.on_error = ON_ERROR_HALT};
    struct answer read = {.request.pipeline = &pipeline};
    loose_open(3, 3, 1);
    loose_set(1, LEVEL_ALL, "k", "v");
    answer_ask(
        &world, 1, &read,
        (struct request){
            .op = OP_GET, .keyspace = loose, .level = LEVEL_QUORUM, .args = &key, .arg_count = 1},
        0);
    REQUIRE(read.request.state == REQUEST_COORDINATED);
    pipeline_note_outcome(&pipeline, REPLY_OUTCOME_TRY_AGAIN);
    answer_wait(&world, &read);
    EXPECT(read.request.round == NULL);
    root_run_for(&world, 1000);
    EXPECT(answer_starts(&read, "TRYAGAIN an earlier command"));
    answer_deinit(&read);
    pipeline_deinit(&pipeline);
    loose_close();
}
