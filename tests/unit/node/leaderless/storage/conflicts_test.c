/* The list of leaderless writes that lost against a concurrent write. */
#include "harness/loose_world.h"
#include "harness/node_inside.h"
#include "node/leaderless/storage/conflicts.h"

/* Node 1 takes `op` in a partition, and node 2 a later SET of the same key. */
static void write_on_both_sides(enum op op, const char *key, const char *value)
{
    loose_cut_off(1, true);
    REQUIRE(loose_run(1, op, LEVEL_ONE, key, value)->kind != REPLY_ERROR);
    root_run_for(&world, 100);
    loose_set(2, LEVEL_ONE, key, "later");
    loose_cut_off(1, false);
    root_run_for(&world, 3000); /* The replicas may agree before the lost write arrives. */
}

static void expect_lost_writes_listed(void **state_)
{
    struct token token = {0};
    answer.request.token = &token;
    loose_set(1, LEVEL_ONE, "k", "first"); /* The client knows of it at the next node. */
    loose_set(2, LEVEL_ONE, "k", "second");
    answer.request.token = NULL;
    loose_settle();
    const struct leaderless_shards *loser = loose_node(1)->leaderless;
    const struct leaderless_shards *winner = loose_node(2)->leaderless;
    EXPECT(node_conflict_total(loser) + node_conflict_total(winner) == 0);
    write_on_both_sides(OP_SET, "k", "earlier");
    write_on_both_sides(OP_DEL, "k", NULL);
    EXPECT(loose_holds(1, LEVEL_ONE, "k", "later"));
    REQUIRE(node_conflict_count(winner) == 2 && node_conflict_count(loser) == 0);
    const struct node_conflict *set = node_conflict_at(winner, 0);
    EXPECT(set->lost_by == 1 && set->won_by == 2 && set->keyspace == loose && !set->was_deletion);
    EXPECT(set->value_size == 7 && memcmp(set->value, "earlier", 7) == 0);
    const struct node_conflict *deletion = node_conflict_at(winner, 1);
    EXPECT(deletion->was_deletion && deletion->value_size == 0);
}

TEST(what_loses_against_a_write_it_did_not_know_of_is_remembered)
{
    loose_open(3, 3, 1);
    expect_lost_writes_listed(state_);
    loose_close();
}

/* A string that replaces a set is stored as a merged value. */
TEST(a_key_that_was_a_set_lists_lost_strings_too_but_no_additions)
{
    loose_open(3, 3, 1);
    loose_cut_off(1, true);
    for (node_id at = 1; at <= 2; at++) {
        REQUIRE(loose_run(at, OP_SADD, LEVEL_ONE, "k", at == 1 ? "red" : "green")->integer == 1);
        root_run_for(&world, 100);
    }
    loose_cut_off(1, false);
    loose_settle();
    expect_lost_writes_listed(state_);
    loose_close();
}

TEST(a_set_over_a_counter_is_listed_and_one_that_wins_is_not)
{
    loose_open(3, 3, 1);
    REQUIRE(loose_run(1, OP_INCRBY, LEVEL_ALL, "count", NULL)->kind != REPLY_ERROR);
    loose_cut_off(1, true);
    (void)loose_run(2, OP_DEL, LEVEL_ONE, "k", NULL);
    root_run_for(&world, 100);
    loose_set(1, LEVEL_ONE, "k", "wins");
    root_run_for(&world, 100);
    REQUIRE(loose_run(2, OP_SREM, LEVEL_ONE, "k", "member")->kind != REPLY_ERROR);
    loose_cut_off(1, false);
    loose_settle();
    const struct leaderless_shards *shards = loose_node(2)->leaderless;
    EXPECT(loose_holds(2, LEVEL_ONE, "k", "wins") && node_conflict_count(shards) == 0);
    write_on_both_sides(OP_SET, "count", "earlier");
    REQUIRE(node_conflict_count(shards) == 1);
    const struct node_conflict *conflict = node_conflict_at(shards, 0);
    EXPECT(conflict->value_size == 7 && memcmp(conflict->value, "earlier", 7) == 0);
    loose_close();
}
