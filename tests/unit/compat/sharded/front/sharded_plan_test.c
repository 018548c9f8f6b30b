/* compat/sharded/front/sharded_plan: the members that a removal leaves in each shard. */
#include "base/err.h"
#include "compat/sharded/front/sharded.h"
#include "harness/node_inside.h"
#include "harness/root_world.h"
#include "harness/test.h"

static struct world world;
static struct manual_placement seating;

/* Returns node 1, which has the keyspace. */
static struct node *open_cluster(size_t node_count, size_t shard_count)
{
    world_prepare(&world, node_count);
    world.options.rebuilds_map = true;
    sharded_describe(node_count, shard_count, &world.options.own);
    root_open(&world);
    world_run_for(&world, 2000);
    return world.places[1].node;
}

/* Records in the node's own map that the disk of `old` is lost, and returns the new member. */
static node_id restart_empty(struct node *node, node_id old)
{
    struct cluster_map *map = node->ctx->view.map;
    const struct cluster_node *member = cluster_map_node(map, old);
    const struct cluster_command command = {.kind = CLUSTER_COMMAND_DISPLACE,
                                            .old = old,
                                            .made_for = member->changed,
                                            .node = {.nonce = 1000 + old, .peer = member->peer}};
    struct cluster_answer answer;
    REQUIRE(cluster_map_apply(map, &command, &answer) == Q_OK);
    return answer.id;
}

/* Plans as if no other node answered. */
static int plan_removal(const struct node *node, node_id leaving)
{
    seating = (struct manual_placement){.leaving = leaving};
    return sharded_plan_removal(node, &seating);
}

static bool has_members(uint16_t index, struct cluster_members wanted)
{
    return cluster_members_same(&seating.shards[index], &wanted);
}

TEST(removing_a_node_that_restarted_empty_frees_the_place_of_its_old_number)
{
    struct node *node = open_cluster(4, 2);
    node_id newest = 4;
    for (int restart = 0; restart < 2; restart++) {
        newest = restart_empty(node, newest);
        EXPECT(plan_removal(node, newest) == Q_OK);
        EXPECT(has_members(0, (struct cluster_members){.count = 2, .nodes = {1, 2}}));
        EXPECT(has_members(1, (struct cluster_members){.count = 1, .nodes = {3}}));
    }
    world_close(&world);
}

TEST(the_only_replica_of_a_shard_stays_after_it_restarted_empty)
{
    struct node *node = open_cluster(2, 2);
    EXPECT(plan_removal(node, restart_empty(node, 2)) == Q_EINVAL);
    assert_string_equal(seating.text, "This replica is the only one of its shard");
    world_close(&world);
}
