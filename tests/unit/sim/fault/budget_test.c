/* sim/fault/budget: how many disks may be damaged at a time, and which. */
#include "base/os/heap.h"
#include "harness/test.h"
#include "sim/fault/budget.h"
#include "sim/world/world.h"

static struct world *world_of(uint32_t nodes)
{
    struct world *world = heap_alloc(sizeof *world);
    world->options.node_count = nodes;
    for (node_id id = 1; id <= nodes; id++) {
        world->hosts[id].id = id;
    }
    return world;
}

/* How many of them may be damaged one after the other. */
static size_t most_damaged(uint32_t nodes)
{
    struct world *world = world_of(nodes);
    for (node_id id = 1; id <= nodes && budget_may_damage(world, &world->hosts[id]); id++) {
        budget_damaged(&world->hosts[id]);
    }
    const size_t count = budget_damaged_count(world);
    heap_free(world);
    return count;
}

TEST(a_minority_of_the_disks_may_be_damaged_and_no_more)
{
    EXPECT(most_damaged(1) == 0 && most_damaged(2) == 0);
    EXPECT(most_damaged(3) == 1 && most_damaged(4) == 1);
    EXPECT(most_damaged(5) == 2 && most_damaged(7) == 3);
}

TEST(a_damaged_disk_may_be_damaged_again_but_no_other_in_its_place)
{
    struct world *world = world_of(3);
    budget_damaged(&world->hosts[2]);
    EXPECT(budget_may_damage(world, &world->hosts[2]));
    EXPECT(!budget_may_damage(world, &world->hosts[1]) &&
           !budget_may_damage(world, &world->hosts[3]));
    heap_free(world);
}

TEST(a_repaired_disk_makes_room_for_the_next)
{
    struct world *world = world_of(3);
    budget_damaged(&world->hosts[2]);
    budget_repaired(&world->hosts[2]);
    EXPECT(budget_damaged_count(world) == 0 && budget_may_damage(world, &world->hosts[3]));
    heap_free(world);
}

TEST(damaged_and_broken_nodes_are_a_minority_together)
{
    struct world *world = world_of(5);
    budget_damaged(&world->hosts[1]);
    EXPECT(budget_may_stay_broken(world, &world->hosts[1]));
    EXPECT(budget_may_stay_broken(world, &world->hosts[2]));
    world->hosts[2].is_outside = true;
    EXPECT(!budget_may_stay_broken(world, &world->hosts[3]));
    EXPECT(budget_may_stay_broken(world, &world->hosts[1]));
    heap_free(world);
    world = world_of(2);
    EXPECT(!budget_may_stay_broken(world, &world->hosts[1]));
    heap_free(world);
}

TEST(each_group_keeps_a_quorum_of_its_voters)
{
    struct world *world = world_of(7);
    world->group_end = GROUP_FIRST + 2;
    world->options.shard_count = 2;
    map_book_init(&world->maps, &world->violation);
    raft_configuration_first(&world->oracles[GROUP_FIRST].configuration, 7);
    raft_configuration_first(&world->oracles[GROUP_FIRST + 1].configuration, 3);
    budget_damaged(&world->hosts[2]);
    EXPECT(!budget_may_damage(world, &world->hosts[3]));
    EXPECT(!budget_may_stay_broken(world, &world->hosts[1]));
    EXPECT(budget_may_damage(world, &world->hosts[2]) &&
           budget_may_damage(world, &world->hosts[4]));
    EXPECT(budget_may_stay_broken(world, &world->hosts[7]));
    map_book_deinit(&world->maps);
    heap_free(world);
}

TEST(the_core_is_who_is_neither_broken_for_ever_nor_refuses_to_start)
{
    struct world *world = world_of(5);
    world->hosts[2].is_outside = true;
    world->hosts[3].is_condemned = true;
    world->hosts[4].is_damaged = true; /* It may still prove to be whole. */
    EXPECT(budget_is_in_core(world, 1) && budget_is_in_core(world, 4) &&
           budget_is_in_core(world, 5));
    EXPECT(!budget_is_in_core(world, 2) && !budget_is_in_core(world, 3));
    heap_free(world);
}
