/* Gives each keyspace the replicas that its user wants, as soon as there are nodes for them.
 *
 * A keyspace's `replication` is the factor in force, which the planner and all quorums use. While
 * the cluster has too few processes for the wanted factor, that is kept in `replication_goal`,
 * which is otherwise 0. Goals exist since cluster version 8. Earlier versions stored only the
 * lowered factor, so finalizing gives their keyspaces a goal.
 *
 * Pure.
 */
#ifndef Q_CORE_CLUSTER_REPLICATION_H
#define Q_CORE_CLUSTER_REPLICATION_H

#include "core/cluster/map.h"

/* The goal, or else the factor in force. */
uint8_t replication_wanted(const struct cluster_keyspace *keyspace);
/* Prepares the keyspace of a create or alter command to get `wanted` replicas: as many as there are
 * processes for, and the rest as its goal. On entry, `replication` is the present factor, or 0 for
 * a new keyspace. Nodes that are away for a while do not lower it. */
void replication_ask(const struct cluster_map *map,
                     struct cluster_keyspace *keyspace,
                     uint8_t wanted);
/* Whether the cluster may shrink to that many processes. A keyspace that has reached its goal needs
 * one for each replica. One with a goal shrinks with the cluster, but never below
 * CLUSTER_RF_DEFAULT once it has that many. */
bool replication_allows(const struct cluster_keyspace *keyspace, size_t processes);
/* Whether the nodes map->nodes[i] with may_take[i] true can hold a new shard's replicas. */
bool replication_fits(const struct cluster_map *map,
                      const struct cluster_keyspace *keyspace,
                      const bool *may_take);
/* Whether finalizing gives the keyspace a goal, unless the command keeps its factor. */
bool replication_is_raised_by_finalize(const struct cluster_map *map,
                                       const struct cluster_keyspace *keyspace);
/* Adapts the factors of the keyspaces with a goal to the nodes, within the map's current version.
 */
void replication_follow_nodes(struct cluster_map *map);

#endif
