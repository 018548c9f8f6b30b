#include "core/cluster/processes.h"

uint64_t cluster_node_process(const struct cluster_node *node)
{
    return node->first_cell != 0 ? node->first_cell : node->nonce;
}

bool cluster_same_process(const struct cluster_map *map, node_id a, node_id b)
{
    const struct cluster_node *left = cluster_map_node(map, a);
    const struct cluster_node *right = cluster_map_node(map, b);
    return left != NULL && right != NULL &&
           cluster_node_process(left) == cluster_node_process(right);
}

bool cluster_members_have_process(const struct cluster_map *map,
                                  const struct cluster_members *members,
                                  node_id id)
{
    for (size_t i = 0; i < members->count; i++) {
        if (cluster_same_process(map, members->nodes[i], id)) {
            return true;
        }
    }
    return false;
}

bool cluster_members_are_apart(const struct cluster_map *map, const struct cluster_members *members)
{
    uint64_t processes[CLUSTER_REPLICAS_MAX];
    for (size_t i = 0; i < members->count; i++) {
        const struct cluster_node *node = cluster_map_node(map, members->nodes[i]);
        if (node == NULL) {
            return false;
        }
        processes[i] = cluster_node_process(node);
        for (size_t j = 0; j < i; j++) {
            if (processes[i] == processes[j]) {
                return false;
            }
        }
    }
    return true;
}

bool cluster_node_stays(const struct cluster_node *node)
{
    return node->state == CLUSTER_NODE_NORMAL ||
           (node->state == CLUSTER_NODE_JOINING && node->replaces != NODE_NONE);
}

/* The first node of a process joins before its other nodes, so it needs no search. */
bool cluster_counts_as_process(const struct cluster_map *map, const bool *counts, size_t place)
{
    const struct cluster_node *node = &map->nodes[place];
    for (size_t i = 0; node->first_cell != 0 && i < place; i++) {
        if ((counts == NULL || counts[i]) &&
            cluster_node_process(&map->nodes[i]) == cluster_node_process(node)) {
            return false;
        }
    }
    return counts == NULL || counts[place];
}

size_t cluster_count_processes(const struct cluster_map *map, const bool *counts)
{
    size_t count = 0;
    for (size_t i = 0; i < map->node_count; i++) {
        count += cluster_counts_as_process(map, counts, i);
    }
    return count;
}

const struct cluster_node *cluster_next_cell(const struct cluster_map *map,
                                             const struct cluster_node *first,
                                             const struct cluster_node *after)
{
    for (size_t i = after != NULL ? (size_t)(after - map->nodes) + 1 : 0; i < map->node_count;
         i++) {
        if (map->nodes[i].first_cell == first->nonce) {
            return &map->nodes[i];
        }
    }
    return NULL;
}

size_t cluster_count_staying(const struct cluster_map *map)
{
    bool stays[CLUSTER_NODES_MAX] = {false};
    for (size_t i = 0; i < map->node_count; i++) {
        stays[i] = cluster_node_stays(&map->nodes[i]);
    }
    return cluster_count_processes(map, stays);
}
