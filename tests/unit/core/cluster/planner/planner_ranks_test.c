/* core/cluster/planner/planner_ranks: how evenly the ranks spread single replicas. */
#include "core/cluster/planner/planner_private.h"
#include "harness/test.h"

TEST(of_28_shards_each_node_is_first_for_its_share_give_or_take_one)
{
    static struct planner planner = {.labels = {0, 1, 2, 3, 4, 5, 6}};
    for (size_t nodes = 2; nodes <= 7; nodes++) {
        size_t counts[7] = {0};
        for (struct cluster_shard shard = {0}; shard.index < 28; shard.index++) {
            size_t best = 0;
            for (size_t i = 1; i < nodes; i++) {
                best = planner_rank(&planner, &shard, i) > planner_rank(&planner, &shard, best)
                           ? i
                           : best;
            }
            counts[best]++;
        }
        for (size_t i = 0; i < nodes; i++) {
            EXPECT((counts[i] + 1) * nodes >= 28 && counts[i] * nodes <= 28 + nodes);
            EXPECT(nodes < 7 || counts[i] == 4);
        }
    }
}

TEST_MAIN(CASE(of_28_shards_each_node_is_first_for_its_share_give_or_take_one))
