/* core/cluster/planner: single repairs of shards with abandoned, silent or full nodes. */
#include "core/cluster/planner/planner.h"
#include "harness/cluster_maps.h"
#include "harness/test.h"

static struct cluster_map map;
static struct planner_plan plan;

TEST(a_repair_that_is_put_off_adds_no_load_to_its_node)
{
    maps_init(&map, 10, 0, 3, 2);
    struct planner_view view = {.dead_after_ms = 10000, .moves_max = 16};
    for (size_t i = 3; i < 10; i++) {
        view.silent_ms[i] = view.dead_after_ms;
    }
    map.shards[0].replicas = (struct cluster_members){.count = 1, .nodes = {1}};
    map.shards[0].target = (struct cluster_members){.count = 2, .nodes = {1, 4}};
    map.shards[0].abandoned = (struct cluster_members){.count = 6, .nodes = {5, 6, 7, 8, 9, 10}};
    map.shards[1].replicas = map.shards[0].replicas;
    map.shards[1].target = map.shards[1].replicas;
    map.shards[2].replicas = (struct cluster_members){.count = 2, .nodes = {1, 3}};
    map.shards[2].target = map.shards[2].replicas;

    planner_plan(&map, &view, &plan);
    size_t found = 0;
    for (size_t i = 0; i < plan.target_count; i++) {
        const struct planner_target *target = &plan.targets[i];
        if (target->group == map.shards[0].group) {
            EXPECT(cluster_members_same(&target->members, &map.shards[0].replicas));
            found++;
        } else if (target->group == map.shards[1].group) {
            EXPECT(cluster_members_have(&target->members, 2)); /* It holds nothing. */
            found++;
        }
    }
    EXPECT(found == 2);
}

static void expect_dropped(void **state_, const struct planner_view *view, size_t place)
{
    planner_plan(&map, view, &plan);
    EXPECT(plan.target_count == 3);
    for (size_t i = 0; i < plan.target_count; i++) {
        EXPECT(!cluster_members_have(&plan.targets[i].members, map.nodes[place].id));
    }
}

TEST(a_shard_that_shrinks_drops_full_members_after_silent_ones)
{
    maps_init(&map, 3, 0, 3, 3);
    map.keyspaces[0].replication = 2;
    for (size_t full = 0; full < 3; full++) {
        const size_t silent = (full + 1) % 3;
        struct planner_view view = {.dead_after_ms = 10000, .moves_max = 16};
        view.is_disk_low[full] = true;
        expect_dropped(state_, &view, full);
        view.is_unresponsive[silent] = true;
        expect_dropped(state_, &view, silent);
    }
}

/* A shard whose creator places its replicas moves from node 3, which is being removed, to node 4.
 * Further nodes belong to no shard. */
static void begin_exchange(size_t node_count)
{
    maps_init(&map, node_count, 0, 1, 1);
    map.keyspaces[0].engine = CLUSTER_ENGINE_LEADERLESS;
    map.keyspaces[0].replication = CLUSTER_RF_GIVEN;
    map.root.replicas = map.root.target = (struct cluster_members){1, {1}};
    map.shards[0].replicas = (struct cluster_members){3, {1, 2, 3}};
    map.shards[0].target = (struct cluster_members){3, {1, 2, 4}};
    map.nodes[2].state = CLUSTER_NODE_REMOVING;
}

/* Whether that shard's target is nodes 1, 2 and `third` after node 4 has died. */
static bool goes_to(node_id third)
{
    const struct planner_view view = {
        .dead_after_ms = 10000, .moves_max = 16, .silent_ms = {[3] = 10000}};
    planner_plan(&map, &view, &plan);
    const struct cluster_members *target = &map.shards[0].target;
    for (size_t i = 0; i < plan.target_count; i++) {
        target = plan.targets[i].group == map.shards[0].group ? &plan.targets[i].members : target;
    }
    return cluster_members_same(target, &(struct cluster_members){3, {1, 2, third}});
}

TEST(a_dead_new_member_neither_shrinks_a_placed_shard_nor_brings_a_removed_node_back)
{
    for (size_t node_count = 4; node_count <= 5; node_count++) {
        begin_exchange(node_count);
        EXPECT(goes_to(4));
    }
}

TEST(the_replacement_of_that_member_takes_its_place_once_it_has_joined)
{
    begin_exchange(6);
    map.nodes[3].state = CLUSTER_NODE_REMOVING;
    map.nodes[5].replaces = 4;
    EXPECT(goes_to(6));
    map.nodes[5].state = CLUSTER_NODE_JOINING;
    EXPECT(goes_to(4));
}

TEST(any_node_takes_its_place_if_an_operator_removes_it)
{
    begin_exchange(5);
    map.nodes[3].state = CLUSTER_NODE_REMOVING;
    EXPECT(goes_to(5));
}

TEST_MAIN(CASE(a_dead_new_member_neither_shrinks_a_placed_shard_nor_brings_a_removed_node_back),
          CASE(the_replacement_of_that_member_takes_its_place_once_it_has_joined),
          CASE(any_node_takes_its_place_if_an_operator_removes_it),
          CASE(a_repair_that_is_put_off_adds_no_load_to_its_node),
          CASE(a_shard_that_shrinks_drops_full_members_after_silent_ones))
