/* compat/replicas/front/manager/view: when the voters of the cluster map count as placed. */
#include "compat/replicas/front/manager/manager.h"
#include "harness/test.h"

/* Judges a map of four live nodes and no shards, whose voters and target are given as JSON. */
static bool is_placed(bool must_span_zones, const char *voters, const char *target)
{
    struct replicas_view view = {.has_keyspace = true, .live = {1, 2, 3, 4}, .live_count = 4};
    json_t *nodes = json_array();
    for (int number = 1; number <= 4; number++) {
        REQUIRE(json_array_append_new(
                    nodes, json_pack("{si ss}", "number", number, "state", "normal")) == 0);
    }
    view.map = json_pack("{so s[{}{sb}] s{so so}}", "nodes", nodes, "keyspaces", "span_zones",
                         must_span_zones, "map_group", "replicas", json_loads(voters, 0, NULL),
                         "target", json_loads(target, 0, NULL));
    REQUIRE(view.map != NULL);
    const bool is = replicas_view_is_placed(&view);
    replicas_view_deinit(&view);
    return is;
}

TEST(four_voters_are_placed_only_with_span_zones)
{
    EXPECT(is_placed(true, "[1,2,3,4]", "[1,2,3,4]"));
    EXPECT(!is_placed(false, "[1,2,3,4]", "[1,2,3,4]"));
    EXPECT(is_placed(false, "[1,2,3]", "[1,2,3]"));
}

TEST(voters_that_span_zones_are_not_placed_while_one_moves_or_is_down)
{
    EXPECT(!is_placed(true, "[1,2,3]", "[1,2,3,4]"));
    EXPECT(!is_placed(true, "[1,2,3,5]", "[1,2,3,5]"));
}
