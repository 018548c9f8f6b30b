/* What large clusters cost, in messages and turns; never in time. */
#include "harness/crowd.h"
#include "harness/test.h"

#define IDLE_S 5
/* The messages in a second to each peer, with or without a common shard (docs/internals/net.md). */
#define PEER_MESSAGES 2

/* Messages a node sends in a second while nothing happens. */
static double idle_messages(size_t nodes, uint16_t shards, double *out_turns)
{
    struct crowd crowd;
    crowd_open(&crowd, nodes, shards, 3, 1);
    for (int i = 0; i < 60 && crowd_quiet_count(&crowd) < crowd.map->shard_count; i++) {
        crowd_run(&crowd, 1000);
    }
    REQUIRE(crowd_is_settled(&crowd) && crowd_quiet_count(&crowd) == shards);
    crowd_clear(&crowd);
    crowd_run(&crowd, (uint64_t)IDLE_S * 1000);
    REQUIRE(crowd_quiet_count(&crowd) == shards);
    const double per = (double)nodes * IDLE_S;
    const double messages = (double)crowd_messages(&crowd) / per;
    *out_turns = (double)crowd.turns / per;
    print_message("# %zu nodes, %u shards: %.1f messages and %.1f turns a second\n", nodes,
                  (unsigned)shards, messages, *out_turns);
    crowd_close(&crowd);
    return messages;
}

TEST(idle_shards_cost_a_node_the_same_however_many_there_are)
{
    double few_turns = 0;
    double many_turns = 0;
    const double few = idle_messages(5, 10, &few_turns);
    const double many = idle_messages(5, 200, &many_turns);
    /* With few, not all pairs share one; with many, all do: four peers, ten signs each, and a
     * question for the map. */
    EXPECT(few > 1 && many <= 4 * 15 + 3);
    EXPECT(many <= 2 * few && many_turns <= 2 * few_turns);
}

TEST(idle_shards_cost_a_node_the_same_however_many_nodes_there_are)
{
    double few_turns = 0;
    double many_turns = 0;
    const double few = idle_messages(8, 40, &few_turns) - 7 * PEER_MESSAGES;
    const double many = idle_messages(32, 160, &many_turns) - 31 * PEER_MESSAGES;
    EXPECT(few > 1 && many <= 1.5 * few && many_turns <= 1.5 * few_turns);
}

TEST(in_a_large_cluster_a_write_costs_only_the_members_of_its_shard)
{
    struct crowd crowd;
    crowd_open(&crowd, 20, 100, 3, 1);
    crowd_run(&crowd, 10000);
    REQUIRE(crowd_quiet_count(&crowd) == 100);
    crowd_clear(&crowd);
    for (int i = 0; i < 20; i++) {
        crowd_write(&crowd, 7);
        crowd_run(&crowd, 100);
        EXPECT(crowd_quiet_count(&crowd) == 99);
    }
    EXPECT(crowd.writes_done == 20 && crowd.writes_failed == 0);
    /* An append and its answer for each of two followers; heartbeats that tell the commit, and the
     * regular ones, with their answers. */
    const uint64_t raft =
        crowd.traffic.messages[PEER_RAFT] + crowd.traffic.messages[PEER_RAFT_BATCH];
    print_message("# %llu messages of Raft for 20 writes\n", (unsigned long long)raft);
    EXPECT(raft >= (uint64_t)20 * 4 && raft <= (uint64_t)20 * 2 * 15);
    crowd_close(&crowd);
}
