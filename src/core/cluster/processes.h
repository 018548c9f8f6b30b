/* Which nodes of the map are cells of one process, and so fail together.
 *
 * The rule: neither the replicas of a group nor its target have two nodes of one process. Unlike
 * the spread over zones it never gives way; a map that breaks it is not valid.
 *
 * A replica may move from one cell to another of the same process. A quorum is then a majority of
 * the replicas and one of the target, and the process has one vote in each, as it has when a
 * replica of another process moves.
 */
#ifndef Q_CORE_CLUSTER_PROCESSES_H
#define Q_CORE_CLUSTER_PROCESSES_H

#include "core/cluster/map.h"

/* The same for all cells of a process and for no other node: the nonce of its first cell. */
uint64_t cluster_node_process(const struct cluster_node *node);
/* True also of a node and itself; false when either is not in the map. */
bool cluster_same_process(const struct cluster_map *map, node_id a, node_id b);
/* One of the members is that node, or another cell of its process. */
bool cluster_members_have_process(const struct cluster_map *map,
                                  const struct cluster_members *members,
                                  node_id id);
/* The rule: no two of them are in one process. */
bool cluster_members_are_apart(const struct cluster_map *map,
                               const struct cluster_members *members);

/* Processes that have a node for which `counts`, by place in the map, is true; NULL = all. */
size_t cluster_count_processes(const struct cluster_map *map, const bool *counts);
/* The next node behind `after` (NULL: from the start) that has `first` as its first cell, or NULL.
 */
const struct cluster_node *cluster_next_cell(const struct cluster_map *map,
                                             const struct cluster_node *first,
                                             const struct cluster_node *after);

#endif
