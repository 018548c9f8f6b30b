/* Map epochs and lost members: how a cluster map is rebuilt when its Raft group has lost a majority
 * of its disks (decision 0048).
 *
 * The epoch is the upper part of a map's version, so a rebuilt map is newer than every map of an
 * earlier epoch, including those that only lost nodes have seen. Group 0 begins anew in each epoch,
 * with terms that no earlier one has used.
 *
 * A member whose data directory is gone has the lost nonce. No directory has that nonce, so the
 * member's process stops when it sees the map. The member keeps its seats until a successor at its
 * address has taken them over.
 *
 * Pure. The caller owns everything.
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

/* The terms of group 0 under this map are not below it, and those of earlier epochs are. */
static inline uint64_t cluster_epoch_term(const struct cluster_map *map)
{
    return cluster_epoch_of(map->version) << CLUSTER_EPOCH_SHIFT;
}

uint64_t cluster_lost_nonce(node_id id);
/* False for NULL. */
bool cluster_node_is_lost(const struct cluster_node *node);
/* The former member whose directory had that nonce; NODE_NONE if the map remembers none. */
node_id cluster_node_left_with(const struct cluster_map *map, uint64_t nonce);

/* Distinct node ids, in any order. */
struct node_set {
    size_t count;
    node_id ids[CLUSTER_NODES_MAX];
};

bool node_set_has(const struct node_set *set, node_id id);
/* True when it was not in the set before. There must be room. */
bool node_set_add(struct node_set *set, node_id id);

/* count u8, ids u32 */
#define NODE_SET_ENCODED_MAX (1 + 4 * CLUSTER_NODES_MAX)
void node_set_write(struct writer *w, const struct node_set *set);
/* Sets r->failed on too many ids, on NODE_NONE and on an id that is there twice. */
void node_set_read(struct reader *r, struct node_set *out_set);

/* Without the lost nodes, the replicas or the target of that Raft group are no majority. */
bool cluster_shard_lacks_quorum(const struct cluster_shard *shard, const struct node_set *lost);

/* The bit of the shard's keyspace in a set of keyspaces: that of its place in the map. */
uint64_t cluster_keyspace_bit(const struct cluster_map *map, const struct cluster_shard *shard);

/* A rebuild gives this shard a new, empty group: it is of a Raft keyspace that is not being
 * resharded and is not among `with_data`. */
bool cluster_shard_is_renewable(const struct cluster_map *map,
                                const struct cluster_shard *shard,
                                uint64_t with_data);

/* The member that rebuilds the map: the first that is neither lost nor leaving. NODE_NONE when
 * there is none. */
node_id cluster_rebuilder(const struct cluster_map *map, const struct node_set *lost);

/* The epoch of the rebuilt map, which may exceed CLUSTER_EPOCH_MAX. There must be a rebuilder.
 *
 * A rebuilder may seem lost just after its decision, and the next member then rebuilds the same
 * map. The epoch grows with the rebuilder's position, so the later decision replaces the earlier
 * one if that disk returns. */
uint64_t cluster_next_epoch(const struct cluster_map *map, const struct node_set *lost);

/* Of two maps with one cluster id: neither can be a later state of the other, and they have no
 * member's directory in common. A common member would follow one of them, and end the other. */
bool cluster_maps_have_diverged(const struct cluster_map *a, const struct cluster_map *b);

/* Makes `map` the first map of the next epoch. The lost members get the lost nonce, and survivors
 * become the voters of group 0. A renewable keyspace with a lost replica gets new groups on the
 * survivors. All other shards stay as they are. There must be a rebuilder and a next epoch. */
void cluster_map_rebuild(struct cluster_map *map, const struct node_set *lost, uint64_t with_data);

#endif
