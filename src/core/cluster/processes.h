/* Tells which nodes of the map run in the same process, and so fail together. With --cells, a
 * process runs several nodes, called its cells.
 *
 * Neither the replicas of a group nor its target may contain two nodes of one process. Unlike the
 * spread over zones, this rule is strict: a map that breaks it is invalid.
 *
 * A replica may still move between two cells of one process. During the move, a quorum is a
 * majority of the replicas plus a majority of the target, and the process has only one vote in
 * each.
 */
#ifndef Q_CORE_CLUSTER_PROCESSES_H
#define Q_CORE_CLUSTER_PROCESSES_H

#include "core/cluster/map.h"

/* Returns an id for the node's process: the nonce of the process's first cell. */
uint64_t cluster_node_process(const struct cluster_node *node);
/* Returns true also if a == b, and false if either node is not in the map. */
bool cluster_same_process(const struct cluster_map *map, node_id a, node_id b);
/* Whether `members` contains node `id` or another cell of its process. */
bool cluster_members_have_process(const struct cluster_map *map,
                                  const struct cluster_members *members,
                                  node_id id);
/* Whether all members are in different processes. */
bool cluster_members_are_apart(const struct cluster_map *map,
                               const struct cluster_members *members);

/* Whether the node stays in the cluster: it is normal, or a joining replacement. */
bool cluster_node_stays(const struct cluster_node *node);
/* Whether map->nodes[place] is the first node of its process with counts[i] true. NULL counts all
 * nodes. */
bool cluster_counts_as_process(const struct cluster_map *map, const bool *counts, size_t place);
/* Counts the processes that have a node map->nodes[i] with counts[i] true. NULL counts all
 * processes. */
size_t cluster_count_processes(const struct cluster_map *map, const bool *counts);
/* Counts the processes that have a node which stays. */
size_t cluster_count_staying(const struct cluster_map *map);
/* Iterates over the other cells of `first`'s process. Returns the next one after `after` (NULL to
 * start), or NULL at the end. */
const struct cluster_node *cluster_next_cell(const struct cluster_map *map,
                                             const struct cluster_node *first,
                                             const struct cluster_node *after);

#endif
