#include "compat/partitioned/front/partitioning.h"

/* Counts distinct nodes. A stand-in for a lost node is in two partitions, but counts once. */
static size_t node_count(const struct partitioning *partitions)
{
    size_t count = 0;
    for (uint16_t i = 0; i < partitions->count; i++) {
        for (size_t j = 0; j < partitions->members[i].count; j++) {
            uint16_t first = 0;
            (void)partitioning_find(partitions, partitions->members[i].nodes[j], &first);
            count += first == i;
        }
    }
    return count;
}

static void add_member(struct cluster_members *members, node_id node)
{
    members->nodes[members->count++] = node;
}

static void take_member(struct cluster_members *members, node_id node)
{
    uint8_t kept = 0;
    for (uint8_t i = 0; i < members->count; i++) {
        if (members->nodes[i] != node) {
            members->nodes[kept++] = members->nodes[i];
        }
    }
    for (uint8_t i = kept; i < members->count; i++) {
        members->nodes[i] = NODE_NONE;
    }
    members->count = kept;
}

bool partitioning_find(const struct partitioning *partitions, node_id node, uint16_t *out_number)
{
    for (uint16_t i = 0; i < partitions->count; i++) {
        if (cluster_members_have(&partitions->members[i], node)) {
            *out_number = i;
            return true;
        }
    }
    return false;
}

bool partitioning_add(struct partitioning *partitions, node_id node)
{
    for (size_t i = 0; i < partitions->count; i++) {
        if (partitions->members[i].count < partitions->size) {
            add_member(&partitions->members[i], node);
            return true;
        }
    }
    if (partitions->count == PARTITIONS_MAX) {
        return false;
    }
    uint8_t id = 0;
    while (id < partitions->count && partitions->ids[id] == id) {
        id++;
    }
    for (size_t i = partitions->count++; i > id; i--) {
        partitions->members[i] = partitions->members[i - 1];
        partitions->ids[i] = partitions->ids[i - 1];
    }
    partitions->members[id] = (struct cluster_members){.count = 1, .nodes = {node}};
    partitions->ids[id] = id;
    return true;
}

/* Returns whether the partition's only node is a stand-in that belongs to another partition. Unless
 * `vacated` tells which is which, the node belongs to the larger partition, or else to the earlier
 * one. */
static bool has_stand_in(const struct partitioning *partitions, uint16_t number)
{
    for (uint16_t i = 0; partitions->members[number].count == 1 && i < partitions->count; i++) {
        const struct cluster_members *other = &partitions->members[i];
        const bool is_own =
            partitions->vacated == partitions->ids[number] + 1 ||
            (partitions->vacated != partitions->ids[i] + 1 && (i < number || other->count > 1));
        if (i != number && is_own &&
            cluster_members_have(other, partitions->members[number].nodes[0])) {
            return true;
        }
    }
    return false;
}

/* Returns the partition to dissolve: one with only a stand-in, or else the smallest. Ties go to the
 * last. */
static uint16_t smallest_partition(const struct partitioning *partitions)
{
    uint16_t found = 0;
    for (uint16_t i = 1; i < partitions->count; i++) {
        found = partitions->members[i].count <= partitions->members[found].count ? i : found;
    }
    for (uint16_t i = 0; i < partitions->count; i++) {
        found = has_stand_in(partitions, i) ? i : found;
    }
    return found;
}

/* Removes a partition and distributes its nodes. The other partitions must have room for them. */
static void dissolve_partition(struct partitioning *partitions, uint16_t number)
{
    const struct cluster_members homeless = partitions->members[number];
    for (size_t i = number; i + 1 < partitions->count; i++) {
        partitions->members[i] = partitions->members[i + 1];
        partitions->ids[i] = partitions->ids[i + 1];
    }
    partitions->count--;
    for (size_t i = 0; i < homeless.count; i++) {
        uint16_t other = 0;
        if (!partitioning_find(partitions, homeless.nodes[i], &other)) {
            (void)partitioning_add(partitions, homeless.nodes[i]); /* Fills a short partition. */
        }
    }
}

/* A node that is added during a removal can join a stand-in, whose partition then stays. The
 * stand-in leaves the smaller of its two partitions, or the later one. Returns false if there is no
 * such stand-in. */
static bool release_stand_in(struct partitioning *partitions)
{
    for (uint16_t i = 0; i < partitions->count; i++) {
        struct cluster_members *later = &partitions->members[i];
        for (size_t j = 0; j < later->count; j++) {
            uint16_t first = 0;
            (void)partitioning_find(partitions, later->nodes[j], &first);
            struct cluster_members *earlier = &partitions->members[first];
            struct cluster_members *smaller = earlier->count < later->count ? earlier : later;
            if (first != i && smaller->count > 1) {
                take_member(smaller, later->nodes[j]);
                return true;
            }
        }
    }
    return false;
}

bool partitioning_merge(struct partitioning *partitions)
{
    bool has_released = false;
    while (release_stand_in(partitions)) {
        has_released = true;
    }
    const size_t filled = (node_count(partitions) + partitions->size - 1) / partitions->size;
    if (partitions->count <= filled) {
        return has_released;
    }
    dissolve_partition(partitions, smallest_partition(partitions));
    return true;
}

bool partitioning_take(struct partitioning *partitions, node_id node)
{
    uint16_t number = 0;
    if (!partitioning_find(partitions, node, &number) || partitions->members[number].count == 1) {
        return false;
    }
    take_member(&partitions->members[number], node);
    return true;
}

bool partitioning_stand_in(struct partitioning *partitions, node_id node, node_id other)
{
    uint16_t number = 0;
    if (!partitioning_find(partitions, node, &number) || partitions->members[number].count > 1) {
        return false;
    }
    partitions->members[number].nodes[0] = other;
    partitions->vacated = (uint16_t)(partitions->ids[number] + 1);
    return true;
}

bool partitioning_remove(struct partitioning *partitions, node_id node)
{
    uint16_t number = 0;
    if (!partitioning_find(partitions, node, &number) || node_count(partitions) == 1) {
        return false;
    }
    take_member(&partitions->members[number], node);
    (void)partitioning_merge(partitions);
    return true;
}
