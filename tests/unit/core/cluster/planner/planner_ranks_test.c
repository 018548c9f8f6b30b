/* core/cluster/planner/planner_ranks: how evenly the ranks spread single replicas. */
#include "core/cluster/placement.h"
#include "core/cluster/planner/planner_private.h"
#include "harness/test.h"

static struct cluster_map map;
static struct planner planner = {.map = &map, .labels = {0, 1, 2, 3, 4, 5, 6}};

static void set_map(uint16_t shard_count)
{
    map.keyspace_count = 1;
    map.keyspaces[0].shard_count = shard_count;
}

TEST(other_shard_counts_keep_the_ranks_of_release_0_3)
{
    for (struct cluster_shard shard = {0}; shard.index < 28; shard.index++) {
        const uint64_t released = placement_score(UINT64_C(13483984) + shard.index, 1) >> 32;
        set_map(32);
        EXPECT(planner_rank(&planner, &shard, 1) == released);
    }
}

TEST(of_28_shards_each_node_is_first_for_its_share_give_or_take_one)
{
    set_map(28);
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
