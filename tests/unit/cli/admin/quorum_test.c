/* cli/admin/quorum: what a change of members does to each group, and when it is objected to. */
#include "cli/admin/quorum.h"
#include "harness/test.h"

#include <stdlib.h>
#include <string.h>

/* A cluster as /v1/cluster says it: `alive` has a letter for each node, + or -; every shard is on
 * the nodes of its digits. */
static json_t *make_cluster(const char *alive, const char *voters, const char *const *shards)
{
    json_t *nodes = json_array();
    for (size_t i = 0; alive[i] != '\0'; i++) {
        char address[24];
        snprintf(address, sizeof address, "n%zu:1", i + 1);
        json_array_append_new(nodes,
                              json_pack("{s:i,s:s,s:s,s:b}", "number", (int)i + 1, "state",
                                        "normal", "address", address, "alive", alive[i] == '+'));
    }
    json_t *groups = json_array();
    for (size_t i = 0; i == 0 || shards[i - 1] != NULL; i++) {
        json_t *members = json_array();
        for (const char *at = i == 0 ? voters : shards[i - 1]; *at != '\0'; at++) {
            json_array_append_new(members, json_integer(*at - '0'));
        }
        json_t *group = json_pack("{s:i,s:o}", "id", (int)i, "replicas", members);
        if (i > 0) {
            json_object_set_new(group, "keyspace", json_string("default"));
        }
        json_array_append_new(groups, group);
    }
    json_t *root = json_incref(json_array_get(groups, 0));
    json_array_remove(groups, 0);
    return json_pack("{s:o,s:o,s:o,s:[{s:s,s:i}]}", "nodes", nodes, "map_group", root, "shards",
                     groups, "keyspaces", "name", "default", "rf", 3);
}

struct outcome {
    json_t *cluster;
    struct quorum quorum;
    char objection[1024];
};

static struct outcome foretell(json_t *cluster, enum quorum_change change, int64_t node)
{
    struct outcome outcome = {.cluster = cluster};
    quorum_forecast(cluster, change, node, &outcome.quorum);
    quorum_objection(cluster, &outcome.quorum, change, node, outcome.objection,
                     sizeof outcome.objection);
    return outcome;
}

static void forget(struct outcome *outcome)
{
    quorum_deinit(&outcome->quorum);
    json_decref(outcome->cluster);
}

static bool row_is(const struct outcome *outcome, size_t at, int64_t group, const char *numbers)
{
    REQUIRE(at < outcome->quorum.count);
    const struct quorum_row *row = &outcome->quorum.rows[at];
    char got[64];
    snprintf(got, sizeof got, "%zu/%zu %zu/%zu", row->live, row->voters, row->live_after,
             row->voters_after);
    if (strcmp(got, numbers) != 0) {
        print_message("group %d: got %s\n", (int)row->group, got);
    }
    return row->group == group && strcmp(got, numbers) == 0;
}

static const char *const two_shards[] = {"123", "234", NULL};
static const char *const one_shard[] = {"123", NULL};

TEST(removing_a_live_node_of_four_keeps_all_quorums)
{
    struct outcome outcome = foretell(make_cluster("++++", "123", two_shards), QUORUM_LEAVES, 3);
    EXPECT(outcome.quorum.count == 3);
    EXPECT(row_is(&outcome, 0, 0, "3/3 3/3"));
    EXPECT(row_is(&outcome, 1, 1, "3/3 3/3"));
    EXPECT(row_is(&outcome, 2, 2, "3/3 3/3"));
    EXPECT(outcome.objection[0] == '\0');
    forget(&outcome);
}

TEST(only_groups_that_the_node_is_in_are_foretold)
{
    struct outcome outcome = foretell(make_cluster("++++", "123", two_shards), QUORUM_LEAVES, 4);
    EXPECT(outcome.quorum.count == 1 && row_is(&outcome, 0, 2, "3/3 3/3"));
    forget(&outcome);
}

TEST(removing_the_dead_node_of_four_heals)
{
    struct outcome outcome = foretell(make_cluster("++-+", "123", two_shards), QUORUM_LEAVES, 3);
    EXPECT(row_is(&outcome, 0, 0, "2/3 3/3") && row_is(&outcome, 1, 1, "2/3 3/3"));
    EXPECT(outcome.objection[0] == '\0');
    forget(&outcome);
}

TEST(removing_a_live_node_while_another_one_is_dead_is_asked_about)
{
    struct outcome outcome = foretell(make_cluster("+-++", "123", one_shard), QUORUM_LEAVES, 3);
    EXPECT(row_is(&outcome, 1, 1, "2/3 2/3"));
    EXPECT(strstr(outcome.objection, "node 3 is alive and others are not (2 (n2:1))") != NULL);
    EXPECT(strstr(outcome.objection, "replace") != NULL);
    forget(&outcome);
    /* With one more to spare nobody asks. */
    const char *const wide[] = {"12345", NULL};
    outcome = foretell(make_cluster("+-++++", "12345", wide), QUORUM_LEAVES, 3);
    EXPECT(row_is(&outcome, 1, 1, "4/5 4/5") && outcome.objection[0] == '\0');
    forget(&outcome);
}

TEST(a_group_without_a_majority_must_be_mended_first)
{
    struct outcome outcome = foretell(make_cluster("+--+", "123", one_shard), QUORUM_LEAVES, 3);
    EXPECT(row_is(&outcome, 0, 0, "1/3 2/3"));
    EXPECT(strstr(outcome.objection, "the cluster map has 1 of 3 voters live") != NULL);
    EXPECT(strstr(outcome.objection, "2 (n2:1)") != NULL);
    EXPECT(strstr(outcome.objection, "3 (n3:1)") == NULL);
    forget(&outcome);
}

TEST(without_a_live_node_to_take_over_nothing_is_moved)
{
    struct outcome outcome = foretell(make_cluster("+++-", "123", one_shard), QUORUM_LEAVES, 3);
    EXPECT(strstr(outcome.objection, "no live node is free to take the place of node 3") != NULL);
    EXPECT(strstr(outcome.objection, "quorate member add") != NULL);
    forget(&outcome);
}

TEST(a_keyspace_on_all_nodes_becomes_smaller_and_another_is_the_maps_to_refuse)
{
    json_t *cluster = make_cluster("+++", "123", one_shard);
    struct outcome outcome = foretell(json_incref(cluster), QUORUM_LEAVES, 3);
    EXPECT(row_is(&outcome, 0, 0, "3/3 3/3"));
    EXPECT(row_is(&outcome, 1, 1, "3/3 3/3") && outcome.objection[0] == '\0');
    forget(&outcome);
    json_object_set_new(json_array_get(json_object_get(cluster, "keyspaces"), 0), "rf",
                        json_string("all"));
    outcome = foretell(cluster, QUORUM_LEAVES, 3);
    EXPECT(row_is(&outcome, 1, 1, "3/3 2/2") && outcome.objection[0] == '\0');
    forget(&outcome);
}

TEST(group_zero_follows_the_number_of_nodes)
{
    struct outcome outcome = foretell(make_cluster("+++++", "12345", one_shard), QUORUM_LEAVES, 5);
    EXPECT(outcome.quorum.count == 1 && row_is(&outcome, 0, 0, "5/5 3/3"));
    forget(&outcome);
    outcome = foretell(make_cluster("++++", "123", one_shard), QUORUM_JOINS, 0);
    EXPECT(outcome.quorum.count == 1 && row_is(&outcome, 0, 0, "3/3 5/5"));
    EXPECT(outcome.objection[0] == '\0');
    forget(&outcome);
    outcome = foretell(make_cluster("+", "1", one_shard), QUORUM_JOINS, 0);
    EXPECT(row_is(&outcome, 0, 0, "1/1 1/1") && outcome.objection[0] == '\0');
    forget(&outcome);
}

TEST(a_dead_node_is_replaced_by_a_live_one_in_every_group)
{
    struct outcome outcome = foretell(make_cluster("++-", "123", one_shard), QUORUM_REPLACED, 3);
    EXPECT(row_is(&outcome, 0, 0, "2/3 3/3") && row_is(&outcome, 1, 1, "2/3 3/3"));
    EXPECT(outcome.objection[0] == '\0');
    forget(&outcome);
    outcome = foretell(make_cluster("+--", "123", one_shard), QUORUM_REPLACED, 3);
    EXPECT(strstr(outcome.objection, "is no majority") != NULL);
    forget(&outcome);
}

static char *printed(const struct quorum *quorum, void (*print)(const struct quorum *, FILE *))
{
    char *text = NULL;
    size_t size = 0;
    FILE *out = open_memstream(&text, &size);
    print(quorum, out);
    (void)fclose(out);
    return text;
}

TEST(groups_with_the_same_numbers_are_printed_together)
{
    const char *const shards[] = {"123", "123", "124", "123", NULL};
    struct outcome outcome = foretell(make_cluster("+++-+", "123", shards), QUORUM_LEAVES, 1);
    char *text = printed(&outcome.quorum, quorum_print);
    EXPECT(strcmp(text,
                  "the cluster map: 3 of 3 voters live now, 3 of 3 after the change\n"
                  "2 shards of default: 3 of 3 voters live now, 3 of 3 after the change\n"
                  "shard 3 of default: 2 of 3 voters live now, 2 of 3 after the change\n"
                  "shard 4 of default: 3 of 3 voters live now, 3 of 3 after the change\n") == 0);
    free(text);
    text = printed(&outcome.quorum, quorum_print_plain);
    EXPECT(strncmp(text, "group\t0\t-\t3\t3\t3\t3\ngroup\t1\tdefault\t3\t3\t3\t3\n", 40) == 0);
    free(text);
    forget(&outcome);
}

TEST(only_its_own_process_can_take_over_from_a_cell_when_all_others_have_the_group)
{
    const char *const shards[] = {"123", NULL};
    json_t *cluster = make_cluster("+++-++", "123", shards);
    for (size_t i = 0; i < 3; i++) {
        json_t *cell = json_array_get(json_object_get(cluster, "nodes"), 3 + i);
        json_object_set_new(cell, "first_cell", json_integer((json_int_t)i + 1));
    }
    for (int64_t node = 1; node <= 2; node++) {
        struct outcome outcome = foretell(cluster, QUORUM_LEAVES, node);
        EXPECT(outcome.quorum.rows[0].voters_after == 3);
        EXPECT(outcome.quorum.rows[1].has_taker == (node == 2));
        quorum_deinit(&outcome.quorum);
    }
    json_decref(cluster);
}
