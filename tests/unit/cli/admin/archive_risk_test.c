/* Which shards' unarchived entries would leave the cluster with a node. */
#include "cli/admin/archive_risk.h"
#include "harness/test.h"

#define RANGE(shard, first, last)                                                                  \
    "{\"shard\":" #shard ",\"archived\":9,\"first\":" #first ",\"last\":" #last "}"

static size_t count_of(const char *staying_text, const char *leaving_text)
{
    json_t *staying = json_loads(staying_text, 0, NULL);
    json_t *leaving = leaving_text != NULL ? json_loads(leaving_text, 0, NULL) : NULL;
    REQUIRE(staying != NULL && (leaving != NULL) == (leaving_text != NULL));
    const size_t count = archive_risk_count(staying, leaving);
    json_decref(staying);
    json_decref(leaving);
    return count;
}

TEST(a_shard_is_at_risk_unless_the_staying_nodes_together_have_the_entries_that_leave)
{
    const char *leaving = "[" RANGE(1, 10, 20) "," RANGE(1, 21, 30) "]";
    EXPECT(count_of("[]", leaving) == 1);
    EXPECT(count_of("[" RANGE(2, 10, 30) "]", leaving) == 1);
    EXPECT(count_of("[" RANGE(1, 16, 40) "," RANGE(1, 10, 15) "]", leaving) == 0);
    EXPECT(count_of("[" RANGE(1, 17, 40) "," RANGE(1, 10, 15) "]", leaving) == 1);
    EXPECT(count_of("[" RANGE(1, 10, 29) "]", leaving) == 1);
    EXPECT(count_of("[]", "[" RANGE(1, 31, 30) "]") == 0);
}

TEST(a_leaving_node_that_does_not_answer_may_have_any_entry_that_others_lack)
{
    EXPECT(count_of("[" RANGE(1, 10, 30) "]", NULL) == 0);
    EXPECT(count_of("[" RANGE(1, 11, 30) "," RANGE(2, 31, 30) "]", NULL) == 2);
}
