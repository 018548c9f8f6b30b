/* Rebuilds the cluster map in a new epoch after its Raft group, group 0, has lost a majority of its
 * disks (decision 0048).
 *
 * The epoch is the upper part of a map's version, so a rebuilt map is newer than every map of an
 * earlier epoch, including maps that only lost nodes have seen. Group 0 starts afresh in each
 * epoch, with terms that no earlier epoch has used.
 *
 * A nonce identifies a node's data directory. A member whose directory is gone gets a reserved
 * "lost" nonce. No directory has that nonce, so the member's process stops when it sees the map.
 * The member stays in its groups until a new node at its address has replaced it.
 *
 * The functions are pure, and the caller owns all memory.
 */
#ifndef Q_CORE_CLUSTER_EPOCH_H
#define Q_CORE_CLUSTER_EPOCH_H

#include "core/cluster/map.h"

#define CLUSTER_EPOCH_SHIFT 32
/* A message header has 48 bits for a map version. */
#define CLUSTER_EPOCH_MAX UINT16_MAX

/* 0 until the map is first rebuilt. */
static inline uint64_t cluster_epoch_of(uint64_t map_version)
{
    return map_version >> CLUSTER_EPOCH_SHIFT;
}

/* The lowest term that group 0 may use under this map. All terms of earlier epochs are below it. */
static inline uint64_t cluster_epoch_term(const struct cluster_map *map)
{
    return cluster_epoch_of(map->version) << CLUSTER_EPOCH_SHIFT;
}

uint64_t cluster_lost_nonce(node_id id);
/* False for NULL. */
bool cluster_node_is_lost(const struct cluster_node *node);
/* False for a seat that was never taken, or whose directory is known to be lost; also for NULL. */
bool cluster_node_has_directory(const struct cluster_node *node);
/* The former member whose directory had that nonce; NODE_NONE if the map remembers none. */
node_id cluster_node_left_with(const struct cluster_map *map, uint64_t nonce);

/* Distinct node ids, in any order. */
struct node_set {
    size_t count;
    node_id ids[CLUSTER_NODES_MAX];
};

bool node_set_has(const struct node_set *set, node_id id);
/* Adds `id`, and returns true if it was not in the set before. The set must have room. */
bool node_set_add(struct node_set *set, node_id id);

/* Encoding: a u8 count, then a u32 for each id. */
#define NODE_SET_ENCODED_MAX (1 + 4 * CLUSTER_NODES_MAX)
void node_set_write(struct writer *w, const struct node_set *set);
/* Sets r->failed on too many ids, on NODE_NONE and on a duplicate id. */
void node_set_read(struct reader *r, struct node_set *out_set);

/* Whether the shard's replicas or its target have no majority left without the lost nodes. */
bool cluster_shard_lacks_quorum(const struct cluster_shard *shard, const struct node_set *lost);

/* Returns the bit for the shard's keyspace in a keyspace bit set. Bit i stands for
 * map->keyspaces[i]. */
uint64_t cluster_keyspace_bit(const struct cluster_map *map, const struct cluster_shard *shard);

/* Whether a rebuild may give the shard a new, empty group. Its keyspace must use Raft, must not be
 * resharding, and must not be in `with_data`, the bit set (cluster_keyspace_bit) of keyspaces that
 * hold data. */
bool cluster_shard_is_renewable(const struct cluster_map *map,
                                const struct cluster_shard *shard,
                                uint64_t with_data);

/* The member that rebuilds the map: the first that is neither lost nor leaving. NODE_NONE when
 * there is none. */
node_id cluster_rebuilder(const struct cluster_map *map, const struct node_set *lost);

/* The epoch of the rebuilt map, which may exceed CLUSTER_EPOCH_MAX. There must be a rebuilder.
 *
 * A rebuilder may be taken for lost just after it has rebuilt the map, and the next member then
 * rebuilds the same old map again. The new epoch grows with the rebuilder's position among the
 * members, so the second rebuilt map wins if the first rebuilder returns.
 */
uint64_t cluster_next_epoch(const struct cluster_map *map, const struct node_set *lost);

/* Whether two maps with the same cluster id have diverged: neither can be a later state of the
 * other, and no data directory is a member of both. Maps with a common member do not count, because
 * that member follows one of them and so ends the other. */
bool cluster_maps_have_diverged(const struct cluster_map *a, const struct cluster_map *b);

/* Makes `map` the first map of the next epoch. The lost members get the lost nonce, and are
 * awaited (departures.h) if they may have leaderless writes. Survivors become the voters of group
 * 0. If a shard passes cluster_shard_is_renewable and has a lost replica, all shards of its
 * keyspace get new, empty groups on those voters. All other shards stay as they are.
 * cluster_rebuilder must find a member, and the epoch must be below CLUSTER_EPOCH_MAX. */
void cluster_map_rebuild(struct cluster_map *map, const struct node_set *lost, uint64_t with_data);

#endif
