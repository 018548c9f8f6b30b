/* Low-level edits of a cluster map's arrays, for the commands in this folder and for map_codec.c.
 * The callers must keep the map's invariants: nothing here increments the version or checks
 * references between items. */
#ifndef Q_CORE_CLUSTER_CHANGE_MAP_EDIT_H
#define Q_CORE_CLUSTER_CHANGE_MAP_EDIT_H

#include "core/cluster/map.h"

/* Each inserts the item in id order, or overwrites the item with the same id. Returns false if
 * there is no room. */
bool map_edit_put_node(struct cluster_map *map, const struct cluster_node *node);
bool map_edit_put_keyspace(struct cluster_map *map, const struct cluster_keyspace *keyspace);
bool map_edit_put_shard(struct cluster_map *map, const struct cluster_shard *shard);

/* Removes the item, if it exists. Removing a keyspace also removes its shards. */
void map_edit_remove(struct cluster_map *map, enum cluster_gone_kind kind, uint32_t id);
/* Removes the item, and lists it in map->gone under map->version. If that list is full, its oldest
 * entries are dropped. */
void map_edit_let_go(struct cluster_map *map, enum cluster_gone_kind kind, uint32_t id);
/* Drops the entries of map->gone up to and including `version`. */
void map_edit_forget(struct cluster_map *map, uint64_t version);

/* Appends the keyspace's shards from index `first` up to its final count, without splits, and
 * spreads their replicas over the eligible nodes (core/cluster/planner/spread). `is_dead` is
 * indexed like map->nodes, or NULL. The map must have room and at least one eligible node. */
void map_edit_add_shards(struct cluster_map *map,
                         const struct cluster_keyspace *keyspace,
                         size_t first,
                         const bool *is_dead);

/* Ends a leaderless reshard: removes the old shards, and moves those of the sealed `successor` into
 * the keyspace (change_successor.c). */
void map_edit_take_over(struct cluster_map *map, const struct cluster_keyspace *successor);

/* Lookups for changing an item in place. They return NULL if it does not exist. */
struct cluster_node *map_edit_node(struct cluster_map *map, node_id id);
struct cluster_keyspace *map_edit_keyspace(struct cluster_map *map, keyspace_id id);
struct cluster_shard *map_edit_shard(struct cluster_map *map, group_id group);

#endif
