/* Causal reads of raft keyspaces: from any replica that has what the client has seen, and what
 * values rest on in leaderless keyspaces comes with them. */
#include "base/err.h"
#include "harness/loose_world.h"
#include "harness/node_inside.h"

static keyspace_id firm; /* A raft keyspace beside `loose`, on all nodes. */

static void create_firm(uint16_t shards)
{
    struct cluster_command command = {.kind = CLUSTER_COMMAND_CREATE,
                                      .made_for = root_map(&world)->version,
                                      .keyspace =
                                          maps_keyspace(2, CLUSTER_PLACEMENT_SLOTS, shards)};
    command.keyspace.replication = (uint8_t)world.count;
    REQUIRE(root_change(&world, 1, &command) == Q_OK);
    firm = cluster_map_keyspace_by_number(root_map(&world), 2)->id;
    root_run_for(&world, 2000);
}

static void open_both(void)
{
    loose_open(3, 3, 1);
    create_firm(1);
}

static const struct reply_item *run_firm(
    node_id at, enum op op, enum level level, const char *key, const char *value)
{
    const keyspace_id other = loose;
    loose = firm;
    const struct reply_item *item = loose_run(at, op, level, key, value);
    loose = other;
    return item;
}

static bool firm_holds(node_id at, enum level level, const char *key, const char *value)
{
    const struct reply_item *item = run_firm(at, OP_GET, level, key, NULL);
    return item->kind == REPLY_BULK && bytes_equal(item->bytes, bytes_of_text(value));
}

static group_id firm_shard(void)
{
    return node_group_of_key(loose_node(1)->ctx, firm, bytes_of_text("r"));
}

static node_id follower(void)
{
    node_id at = 1;
    while (groups_replica(loose_node(at)->groups, firm_shard())->raft.role == RAFT_LEADER) {
        at++;
    }
    return at;
}

TEST(a_follower_answers_alone_when_it_has_what_the_client_has_seen)
{
    struct token token = {0};
    open_both();
    answer.request.token = &token;
    const node_id at = follower();
    EXPECT(run_firm(at, OP_SET, LEVEL_DEFAULT, "r", "one")->kind == REPLY_STATUS);
    EXPECT(token_raft_time(&token, firm_shard()) > 0 && token.seen == 0);
    root_run_for(&world, 500);
    loose_cut_off(at, true);
    EXPECT(firm_holds(at, LEVEL_CAUSAL, "r", "one"));
    EXPECT(answer.request.version.hlc > 0);
    EXPECT(loose_is_refused(run_firm(at, OP_GET, LEVEL_DEFAULT, "r", NULL), "CLUSTERDOWN"));
    loose_close();
}

TEST(a_follower_that_lacks_what_the_client_has_seen_asks_its_leader)
{
    struct token token = {0};
    open_both();
    const node_id at = follower();
    EXPECT(run_firm(at, OP_SET, LEVEL_DEFAULT, "r", "old")->kind == REPLY_STATUS);
    root_run_for(&world, 500);
    loose_cut_off(at, true);
    answer.request.token = &token;
    EXPECT(run_firm(1 + at % 3, OP_SET, LEVEL_DEFAULT, "r", "new")->kind == REPLY_STATUS);
    EXPECT(loose_is_refused(run_firm(at, OP_GET, LEVEL_CAUSAL, "r", NULL), "CAUSAL"));
    loose_cut_off(at, false);
    EXPECT(firm_holds(at, LEVEL_CAUSAL, "r", "new"));
    answer.request.token = NULL;
    loose_close();
}

/* Nobody hears of what is written to leaderless copies. */
static enum world_verdict lose_streams(struct world *of, const struct world_message *message)
{
    (void)of;
    return world_message_type(message) == PEER_LEADERLESS ? WORLD_DROP : WORLD_PASS;
}

TEST(a_value_brings_what_its_writer_had_seen_in_leaderless_keyspaces)
{
    struct token writer = {0};
    struct token reader = {0};
    open_both();
    loose_set(1, LEVEL_CAUSAL, "k", "old");
    root_run_for(&world, 500);
    world.judge = lose_streams;
    answer.request.token = &writer;
    loose_set(1, LEVEL_CAUSAL, "k", "cause");
    EXPECT(run_firm(1, OP_SET, LEVEL_DEFAULT, "r", "effect")->kind == REPLY_STATUS);
    answer.request.token = &reader;
    EXPECT(loose_holds(2, LEVEL_CAUSAL, "k", "old"));
    root_run_for(&world, 500);
    EXPECT(firm_holds(3, LEVEL_CAUSAL, "r", "effect"));
    EXPECT(loose_is_refused(loose_run(2, OP_GET, LEVEL_CAUSAL, "k", NULL), "CAUSAL"));
    world.judge = NULL;
    EXPECT(loose_holds(2, LEVEL_CAUSAL, "k", "cause"));
    loose_close();
}

TEST(who_only_writes_to_raft_keyspaces_leaves_nothing_with_its_values)
{
    struct token token = {0};
    loose_open(3, 3, 1);
    create_firm(2);
    answer.request.token = &token;
    EXPECT(run_firm(1, OP_SET, LEVEL_DEFAULT, "a", "1")->kind == REPLY_STATUS);
    EXPECT(run_firm(1, OP_SET, LEVEL_DEFAULT, "b", "1")->kind == REPLY_STATUS);
    EXPECT(run_firm(1, OP_SET, LEVEL_DEFAULT, "c", "1")->kind == REPLY_STATUS);
    EXPECT(token.exact_count == 2);
    const group_id groups[] = {node_group_of_key(loose_node(1)->ctx, firm, bytes_of_text("a")),
                               node_group_of_key(loose_node(1)->ctx, firm, bytes_of_text("b"))};
    EXPECT(groups[0] != groups[1]);
    EXPECT(groups_replica(loose_node(1)->groups, groups[0])->machine.dependencies == NULL);
    EXPECT(groups_replica(loose_node(1)->groups, groups[1])->machine.dependencies == NULL);
    /* Who has read at level causal does. */
    EXPECT(firm_holds(1, LEVEL_CAUSAL, "a", "1"));
    EXPECT(run_firm(1, OP_SET, LEVEL_DEFAULT, "a", "2")->kind == REPLY_STATUS);
    root_run_for(&world, 500);
    const struct token *dependencies =
        groups_replica(loose_node(1)->groups, groups[0])->machine.dependencies;
    EXPECT(dependencies != NULL && token_raft_time(dependencies, groups[1]) > 0);
    loose_close();
}

/* A key may have left the shard and come back while a replica slept. */
TEST(after_a_reshard_a_replica_counts_when_a_leader_has_told_it_the_time)
{
    struct token token = {0};
    open_both();
    EXPECT(run_firm(1, OP_SET, LEVEL_DEFAULT, "r", "1")->kind == REPLY_STATUS);
    for (uint16_t shards = 2; shards > 0; shards--) {
        const struct cluster_keyspace *keyspace = cluster_map_keyspace(root_map(&world), firm);
        struct cluster_command command = {
            .kind = CLUSTER_COMMAND_RESHARD, .made_for = keyspace->changed, .keyspace = *keyspace};
        command.keyspace.shard_count = shards;
        REQUIRE(root_change(&world, 1, &command) == Q_OK);
        root_run_for(&world, 10000);
        REQUIRE(cluster_map_keyspace(root_map(&world), firm)->next_count == 0);
    }
    const node_id at = follower();
    const struct replica *replica = groups_replica(loose_node(at)->groups, firm_shard());
    answer.request.token = &token;
    EXPECT(replica->requests->confirmed_for == 0);
    loose_cut_off(at, true);
    EXPECT(loose_is_refused(run_firm(at, OP_GET, LEVEL_CAUSAL, "r", NULL), "CAUSAL"));
    loose_cut_off(at, false);
    EXPECT(firm_holds(at, LEVEL_CAUSAL, "r", "1"));
    EXPECT(replica->requests->confirmed_for > 0 && token.map_version > 0);
    root_run_for(&world, 500);
    loose_cut_off(at, true);
    EXPECT(firm_holds(at, LEVEL_CAUSAL, "r", "1"));
    loose_close();
}
