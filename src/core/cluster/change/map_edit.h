/* Changes of the arrays of a cluster map, for those who keep its invariants: change and the codec.
 *
 * Nothing here counts versions or looks at what refers to what.
 */
#ifndef Q_CORE_CLUSTER_CHANGE_MAP_EDIT_H
#define Q_CORE_CLUSTER_CHANGE_MAP_EDIT_H

#include "core/cluster/map.h"

/* Puts it in its place by id, over the one with the same id. False when there is no room. */
bool map_edit_put_node(struct cluster_map *map, const struct cluster_node *node);
bool map_edit_put_keyspace(struct cluster_map *map, const struct cluster_keyspace *keyspace);
bool map_edit_put_shard(struct cluster_map *map, const struct cluster_shard *shard);

/* Takes it out, a keyspace with all its shards. One that is not there is fine. */
void map_edit_remove(struct cluster_map *map, enum cluster_gone_kind kind, uint32_t id);
/* Takes out and notes that it went in map->version; makes room for the note. */
void map_edit_let_go(struct cluster_map *map, enum cluster_gone_kind kind, uint32_t id);
/* Drops the notes of what went up to that version. */
void map_edit_forget(struct cluster_map *map, uint64_t version);

/* Appends the shards of a keyspace from index `first` on, up to the number that it is to have,
 * spread over the nodes that may take them (core/cluster/planner/spread), without splits.
 * `is_dead`: by place, or NULL. There must be a node that may take a replica, and room. */
void map_edit_add_shards(struct cluster_map *map,
                         const struct cluster_keyspace *keyspace,
                         size_t first,
                         const bool *is_dead);

/* For changes in place; NULL when it is not there. */
struct cluster_node *map_edit_node(struct cluster_map *map, node_id id);
struct cluster_keyspace *map_edit_keyspace(struct cluster_map *map, keyspace_id id);
struct cluster_shard *map_edit_shard(struct cluster_map *map, group_id group);

#endif
