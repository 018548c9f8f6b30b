/* core/cluster/planner: single repairs of shards with abandoned, silent or full nodes. */
#include "base/err.h"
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

/* Removes node 3, through the encodings of the command and of the map. */
static void remove_third(bool is_by_client)
{
    static struct cluster_map copy;
    static struct cluster_map scratch;
    const struct cluster_node asked = {
        .id = 3, .state = CLUSTER_NODE_REMOVING, .is_removed_by_client = is_by_client};
    REQUIRE(maps_set_state(&map, &asked) == Q_OK);
    const struct bytes delta = maps_delta(&map, 0);
    memset(&copy, 0, sizeof copy);
    REQUIRE(cluster_map_merge(&copy, delta, &scratch) == Q_OK);
    maps_delta_free(delta);
    map = copy;
}

/* A shard whose creator places its replicas moves from the removed node 3 to node 4, which dies.
 * Node 5, if there is one, belongs to no shard. Returns whether the shard then goes to `wanted`. */
static bool failed_move_goes_to(size_t node_count, bool is_by_client, struct cluster_members wanted)
{
    maps_init(&map, node_count, 0, 1, 1);
    map.cluster_version = CLUSTER_VERSION_MIN;
    map.keyspaces[0].engine = CLUSTER_ENGINE_LEADERLESS;
    map.keyspaces[0].level = map.keyspaces[0].floor = CLUSTER_LEVEL_ONE;
    map.keyspaces[0].replication = CLUSTER_RF_GIVEN;
    map.root.first = map.root.replicas = map.root.target = (struct cluster_members){1, {1}};
    map.shards[0].replicas = (struct cluster_members){3, {1, 2, 3}};
    map.shards[0].first = map.shards[0].replicas;
    map.shards[0].target = (struct cluster_members){3, {1, 2, 4}};
    remove_third(is_by_client);
    const struct planner_view view = {
        .dead_after_ms = 10000, .moves_max = 16, .silent_ms = {[3] = 10000}};
    planner_plan(&map, &view, &plan);
    REQUIRE(plan.target_count > 0);
    const struct planner_target *target = &plan.targets[plan.target_count - 1];
    return target->group == map.shards[0].group && cluster_members_same(&target->members, &wanted);
}

TEST(a_cancelled_move_does_not_bring_back_a_node_that_a_client_has_removed)
{
    EXPECT(failed_move_goes_to(4, true, (struct cluster_members){2, {1, 2}}));
    EXPECT(failed_move_goes_to(5, true, (struct cluster_members){2, {1, 2}}));
}

TEST(a_cancelled_move_keeps_the_shard_s_size_if_an_operator_has_removed_the_node)
{
    EXPECT(failed_move_goes_to(4, false, (struct cluster_members){3, {1, 2, 3}}));
    EXPECT(failed_move_goes_to(5, false, (struct cluster_members){3, {1, 2, 5}}));
}

TEST(a_client_s_removal_is_remembered_until_it_is_undone)
{
    maps_init(&map, 4, 0, 1, 1);
    map.cluster_version = CLUSTER_VERSION_MIN;
    remove_third(true);
    struct cluster_node asked = {.id = 3, .state = CLUSTER_NODE_REMOVING, .is_given_up = true};
    REQUIRE(maps_set_state(&map, &asked) == Q_OK);
    EXPECT(map.nodes[2].is_given_up && map.nodes[2].is_removed_by_client);
    asked = map.nodes[2];
    asked.state = CLUSTER_NODE_NORMAL;
    REQUIRE(maps_set_state(&map, &asked) == Q_OK);
    EXPECT(map.nodes[2].state == CLUSTER_NODE_NORMAL && !map.nodes[2].is_removed_by_client);
}
