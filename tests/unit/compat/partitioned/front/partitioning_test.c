/* compat/partitioned/front/partitioning: the arithmetic of nodes that come and go. */
#include "compat/partitioned/front/partitioning.h"
#include "harness/test.h"

#include <string.h>

#define NODES 9
#define SIZES 4

static size_t nodes_in(const struct partitioning *partitions)
{
    size_t count = 0;
    for (size_t i = 0; i < partitions->count; i++) {
        count += partitions->members[i].count;
    }
    return count;
}

/* ceil(nodes / K) partitions, none empty or too large, and nobody in two. */
static bool is_sound(const struct partitioning *partitions)
{
    const size_t nodes = nodes_in(partitions);
    bool sound = partitions->count == (nodes + partitions->size - 1) / partitions->size;
    bool seen[NODES + 2] = {false};
    for (size_t i = 0; i < partitions->count; i++) {
        const struct cluster_members *members = &partitions->members[i];
        sound = sound && members->count > 0 && members->count <= partitions->size;
        for (size_t j = 0; j < members->count; j++) {
            sound = sound && !seen[members->nodes[j]];
            seen[members->nodes[j]] = true;
        }
    }
    return sound;
}

/* Nodes 1 to `nodes`, as they came one after the other. */
static struct partitioning grown(uint8_t size, node_id nodes)
{
    struct partitioning partitions = {.size = size};
    for (node_id node = 1; node <= nodes; node++) {
        REQUIRE(partitioning_add(&partitions, node));
        REQUIRE(is_sound(&partitions));
    }
    return partitions;
}

/* Nodes that are in another company than before, as whoever was in both counts them: of one
 * partition that is now two, or joined another, the smaller part. */
static size_t moved(const struct partitioning *before, const struct partitioning *after)
{
    size_t count = 0;
    for (size_t i = 0; i < after->count; i++) {
        size_t most = 0;
        for (size_t j = 0; j < before->count; j++) {
            size_t same = 0;
            for (size_t k = 0; k < after->members[i].count; k++) {
                same += cluster_members_have(&before->members[j], after->members[i].nodes[k]);
            }
            most = same > most ? same : most;
        }
        count += after->members[i].count - most;
    }
    return count;
}

TEST(there_are_as_many_partitions_as_the_nodes_fill)
{
    for (uint8_t size = 1; size <= SIZES; size++) {
        for (node_id nodes = 1; nodes <= NODES; nodes++) {
            const struct partitioning partitions = grown(size, nodes);
            EXPECT(nodes_in(&partitions) == nodes);
        }
    }
}

TEST(whoever_comes_fills_the_partition_that_is_short)
{
    struct partitioning partitions = grown(2, 6);
    EXPECT(partitioning_remove(&partitions, 3)); /* {1,2} {4} {5,6} */
    EXPECT(partitioning_add(&partitions, 7));
    uint16_t number = 9;
    EXPECT(partitioning_find(&partitions, 7, &number) && number == 1);
    EXPECT(partitioning_find(&partitions, 4, &number) && number == 1);
    EXPECT(partitions.count == 3);
}

/* Only the last partition was short, and it alone may be dissolved. */
static bool can_leave(uint8_t size, node_id nodes, node_id node)
{
    const struct partitioning before = grown(size, nodes);
    struct partitioning after = before;
    uint16_t number = 0;
    return partitioning_remove(&after, node) && is_sound(&after) &&
           nodes_in(&after) == nodes - 1U && !partitioning_find(&after, node, &number) &&
           moved(&before, &after) <= before.members[before.count - 1].count;
}

static bool can_any_leave(uint8_t size, node_id nodes)
{
    bool can = true;
    for (node_id node = 1; node <= nodes; node++) {
        can = can && can_leave(size, nodes, node);
    }
    return can;
}

TEST(any_node_can_leave_and_few_others_move)
{
    for (uint8_t size = 1; size <= SIZES; size++) {
        for (node_id nodes = 2; nodes <= NODES; nodes++) {
            EXPECT(can_any_leave(size, nodes));
        }
    }
}

TEST(seven_nodes_in_twos_are_three_partitions_without_one_of_a_full_one)
{
    struct partitioning partitions = grown(2, 7);
    EXPECT(partitions.count == 4);
    EXPECT(partitioning_remove(&partitions, 1));
    EXPECT(partitions.count == 3);
    uint16_t number = 9;
    EXPECT(partitioning_find(&partitions, 7, &number) && number == 0); /* With 2. */
}

static bool can_all_leave(uint8_t size, node_id step)
{
    struct partitioning partitions = grown(size, NODES);
    node_id node = step;
    bool can = true;
    for (size_t left = NODES; left > 0; left--) {
        can = can && partitioning_remove(&partitions, node) == (left > 1) && is_sound(&partitions);
        node = (node + step) % (NODES + 1);
    }
    return can && nodes_in(&partitions) == 1;
}

TEST(all_but_the_last_node_can_leave_in_any_order)
{
    /* In steps of 3 and 7 around a circle of ten one comes to all of it, too. */
    static const node_id STEPS[] = {1, 3, 7, 9};
    for (uint8_t size = 1; size <= SIZES; size++) {
        for (size_t i = 0; i < 4; i++) {
            EXPECT(can_all_leave(size, STEPS[i]));
        }
    }
}

TEST(a_node_that_is_in_none_cannot_leave)
{
    struct partitioning partitions = grown(3, 5);
    EXPECT(!partitioning_remove(&partitions, 6));
    EXPECT(nodes_in(&partitions) == 5);
}

static bool are_same(const struct partitioning *a, const struct partitioning *b)
{
    bool same = a->count == b->count;
    for (size_t i = 0; i < a->count && same; i++) {
        same = cluster_members_same(&a->members[i], &b->members[i]);
    }
    return same;
}

TEST(both_halves_of_leaving_come_to_the_same)
{
    for (node_id node = 1; node <= 7; node++) {
        struct partitioning at_once = grown(3, 7); /* {1,2,3} {4,5,6} {7} */
        struct partitioning in_halves = at_once;
        EXPECT(partitioning_remove(&at_once, node));
        EXPECT(partitioning_take(&in_halves, node) == (node != 7));
        EXPECT(partitioning_merge(&in_halves) == (node != 7));
        EXPECT(node == 7 || are_same(&at_once, &in_halves));
        EXPECT(!partitioning_merge(&at_once));
    }
}

/* The last of `nodes` was alone in its partition, and `other` stands in for it. */
static bool can_be_lost(uint8_t size, node_id nodes, node_id other)
{
    struct partitioning partitions = grown(size, nodes);
    uint16_t number = 0;
    return partitioning_stand_in(&partitions, nodes, other) &&
           !partitioning_find(&partitions, nodes, &number) && partitioning_merge(&partitions) &&
           is_sound(&partitions) && nodes_in(&partitions) == nodes - 1U &&
           !partitioning_merge(&partitions);
}

TEST(a_node_that_stands_in_for_a_lost_one_is_in_one_partition_in_the_end)
{
    for (uint8_t size = 1; size <= SIZES; size++) {
        for (node_id nodes = size + 1U; nodes <= NODES; nodes += size) {
            EXPECT(can_be_lost(size, nodes, 1) && can_be_lost(size, nodes, nodes - 1));
        }
    }
    struct partitioning partitions = grown(2, 4);
    EXPECT(!partitioning_stand_in(&partitions, 4, 1)); /* It is not alone. */
    EXPECT(is_sound(&partitions) && nodes_in(&partitions) == 4);
}

static bool can_add_beside_stand_in(uint8_t size, node_id added)
{
    const node_id lost = size + 1U;
    struct partitioning partitions = grown(size, lost);
    bool can = partitioning_stand_in(&partitions, lost, 1);
    for (node_id node = lost + 1; node <= lost + added; node++) {
        can = can && partitioning_add(&partitions, node);
    }
    return can && partitioning_merge(&partitions) && is_sound(&partitions) &&
           nodes_in(&partitions) == (size_t)size + added && !partitioning_merge(&partitions);
}

TEST(a_stand_in_ends_in_one_partition_when_nodes_are_added_meanwhile)
{
    for (uint8_t size = 1; size <= SIZES; size++) {
        for (node_id added = 1; added <= size + 1U; added++) {
            EXPECT(can_add_beside_stand_in(size, added));
        }
    }
}

TEST(there_is_a_largest_number_of_partitions)
{
    struct partitioning partitions = {.size = 1};
    for (node_id node = 1; node <= PARTITIONS_MAX; node++) {
        EXPECT(partitioning_add(&partitions, node));
    }
    EXPECT(!partitioning_add(&partitions, PARTITIONS_MAX + 1));
    EXPECT(partitions.count == PARTITIONS_MAX);
}
