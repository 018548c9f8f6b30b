/* Cluster maps for tests: of any size, and what is said of them. */
#ifndef Q_TESTS_HARNESS_CLUSTER_MAPS_H
#define Q_TESTS_HARNESS_CLUSTER_MAPS_H

#include "core/cluster/map.h"
#include "core/cluster/placement.h"

/* Map 1 of up to 7 nodes "n<i>:1", nonces 100 + i. */
struct cluster_genesis maps_genesis(size_t nodes);

/* The map of `nodes` nodes with `shards` shards of `default`, all normal; may be more nodes than a
 * genesis has. `zones` > 0: node i is in zone "z<i mod zones>". */
void maps_init(
    struct cluster_map *map, size_t nodes, size_t zones, uint16_t shards, uint8_t replication);

/* One more normal node, in its next version; returns its id. */
node_id maps_add_node(struct cluster_map *map, size_t zones);

/* The description of a keyspace, to be created or tried out: name "k<number>", rf 1. */
struct cluster_keyspace maps_keyspace(uint16_t number,
                                      enum cluster_placement placement,
                                      uint16_t shards);

/* A keyspace with its shards, in the map's next version. `splits`: from the second shard on,
 * or NULL. */
keyspace_id maps_add_keyspace(struct cluster_map *map,
                              struct cluster_keyspace keyspace,
                              const struct cluster_split *splits);

struct cluster_split maps_split(const char *text);

/* Encodes all that changed since; the caller frees. */
struct bytes maps_delta(const struct cluster_map *map, uint64_t since);
void maps_delta_free(struct bytes delta);
/* The same bytes when both are encoded whole. */
bool maps_equal(const struct cluster_map *a, const struct cluster_map *b);

/* A placement in memory of its own; the caller frees placement->points. */
struct placement maps_placement(const struct cluster_map *map,
                                const struct cluster_keyspace *keyspace);
void maps_placement_free(struct placement *placement);

/* Applies a STATE command, through its encoding. */
int maps_set_state(struct cluster_map *map, const struct cluster_node *asked);

#endif
