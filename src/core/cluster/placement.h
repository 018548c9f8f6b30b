/* The router: which shard a key belongs to.
 *
 * DESIGN
 *
 * Every kind of placement compiles to one table: points in ascending order, each the start of a
 * stretch that belongs to one shard. A key has a point, and the last start that is not behind it
 * tells its shard; that is a binary search in a table of some dozens.
 *
 *   slots    point = CRC16 slot of the key, 0..16383 (core/cluster/slot), or of its prefix
 *            (core/cluster/prefix_rules)
 *   ring     point = 63 bits of the key's hash; each shard has `virtual_nodes` tokens
 *   mod      point = hash of the key modulo the number of shards
 *   ranges   point = number of the range the key is in, found among the split points; a shard that
 *            came later may begin in the middle of another one
 *   full     point = 0
 *   rendezvous  point = index of the shard whose label scores highest with the key's hash
 *
 * All but ranges look only at the inside of the first {...} of a key, as Redis does, so that users
 * can put keys together whatever the placement.
 *
 * A table depends on the keyspace's description alone (kind, number of shards, first number of
 * shards, virtual nodes, splits) and not on the way that led there. Adding shard n moves:
 *
 *   slots    to n whole slots, from each shard what it has too many: exactly the least. The first
 *            `first_count` shards have contiguous ranges; removing the last shard gives its slots
 *            back evenly;
 *   ring     to n `virtual_nodes` arcs of equal length, each cut from the largest arc of the shard
 *            that has most: the least, up to rounding. Tokens are chosen, not hashed: hashed ones
 *            would give some shard half as much again as another;
 *   mod      nearly everything: placement_moved tells before it is done.
 *
 * Those can only lose their last shard. In rendezvous a shard is known by its label, not its index,
 * so any one can come or go, and only its own keys move (docs/decisions/0049).
 *
 * Figures in docs/internals/cluster.md. Pure; the caller lends the memory.
 */
#ifndef Q_CORE_CLUSTER_PLACEMENT_H
#define Q_CORE_CLUSTER_PLACEMENT_H

#include "core/cluster/map.h"
#include "core/cluster/slot.h"

/* Tokens of a ring, all shards together: 1.5 MiB of table and scratch. */
#define PLACEMENT_TOKENS_MAX        65536
#define PLACEMENT_VIRTUAL_NODES     64 /* Of a shard, where nothing else is asked for. */
#define PLACEMENT_VIRTUAL_NODES_MAX 1024
#define PLACEMENT_RING_SIZE         ((uint64_t)1 << 63)
/* Rendezvous: a label is one byte, and a lookup scores every shard. */
#define PLACEMENT_LABELS 256

struct placement_point {
    uint64_t start;
    uint32_t index; /* Of the shard in its keyspace. */
    group_id group;
};

/* Borrows the memory it was built in. */
struct placement {
    enum cluster_placement kind;
    uint16_t shard_count;
    size_t count; /* Of points, at least 1; the first starts at 0. */
    struct placement_point *points;
    struct cluster_split *splits; /* Ranges: by point; the first is empty. Rendezvous: labels. */
    const struct prefix_rules *prefixes; /* NULL = none. */
};

/* A stretch of a table. */
struct placement_range {
    uint64_t first; /* Points, both included. */
    uint64_t last;
    group_id group;
    struct bytes lower; /* Ranges only: first key, borrowed from the placement. */
    struct bytes upper; /* Ranges only: the key after the last; empty for the last range. */
};

/* True when the numbers of a description fit its kind. */
bool placement_fits(const struct cluster_keyspace *keyspace);

/* The description that the keyspace has when its reshard, if any, is over. */
struct cluster_keyspace placement_after_reshard(const struct cluster_keyspace *keyspace);
/* Whether two descriptions of one keyspace agree in what a reshard can change. */
bool placement_is_same(const struct cluster_keyspace *a, const struct cluster_keyspace *b);

/* Whether it has prefix rules, now or after its reshard. */
static inline bool placement_has_prefixes(const struct cluster_keyspace *keyspace)
{
    return keyspace->prefixes.size > 0 || keyspace->next_prefixes.size > 0;
}

/* Whether all keys of a hash slot are in one shard. */
static inline bool placement_has_whole_slots(const struct cluster_keyspace *keyspace)
{
    return keyspace->placement == CLUSTER_PLACEMENT_SLOTS && !placement_has_prefixes(keyspace);
}

/* Rendezvous: the label with the highest score for a hash wins. */
uint64_t placement_score(uint64_t hash, uint16_t label);
/* Rendezvous: the byte in the shard's split, or its index when that is empty. */
uint16_t placement_label(const struct cluster_split *split, uint16_t index);

/* Bytes that placement_build needs for that description, scratch included. */
size_t placement_size(const struct cluster_keyspace *keyspace);

/* Compiles the table of a keyspace of the map. `memory` has placement_size(keyspace) bytes, is
 * aligned for any type, and is kept by the placement; the map is not. A copy of the description
 * with another shard_count tells how it would be: the groups of shards not in the map are then 0.
 * False when the description does not fit; ranges have only the shards that are in the map. */
bool placement_build(struct placement *placement,
                     const struct cluster_map *map,
                     const struct cluster_keyspace *keyspace,
                     void *memory);

/* The same table without a map: of a description that fits, and, for ranges, the first key of each
 * shard by index. Groups are 0. */
void placement_build_alone(struct placement *placement,
                           const struct cluster_keyspace *keyspace,
                           const struct cluster_split *splits,
                           void *memory);

/* Slots in the middle of a reshard: a slot below what its shard of `before` has passed on belongs
 * to its shard of `after`. `passed` is by index in `before`. Both tables are of slots; `memory` has
 * PLACEMENT_BLEND_SIZE bytes. */
#define PLACEMENT_BLEND_SIZE (SLOT_COUNT * sizeof(struct placement_point))
void placement_blend(struct placement *placement,
                     const struct placement *before,
                     const struct placement *after,
                     const uint16_t *passed,
                     void *memory);

/* The index, in its keyspace, of the shard that a key belongs to. */
uint32_t placement_index_of_key(const struct placement *placement, struct bytes key);

/* Cannot fail: every key belongs to exactly one shard. */
group_id placement_of_key(const struct placement *placement, struct bytes key);
uint64_t placement_point_of_key(const struct placement *placement, struct bytes key);
group_id placement_of_point(const struct placement *placement, uint64_t point);
/* Which stretch the point is in: for placement_range. O(log n). */
size_t placement_place_of(const struct placement *placement, uint64_t point);

/* The at-th stretch, at < placement->count, in ascending order without gaps. Neighbours of one
 * shard are joined: for CLUSTER SLOTS, and for scans that go through the keys' points in order. */
struct placement_range placement_range(const struct placement *placement, size_t at);

/* Sets, by index in `after`, which shards take keys with hash slots in [from, to) over from shard
 * `index` of `before`; its own too, if it keeps some. In placements other than slots every slot has
 * keys of all. */
void placement_takers(const struct placement *before,
                      const struct placement *after,
                      uint32_t index,
                      uint16_t from,
                      uint16_t to,
                      bool *takes);

/* Millionths of the keys that change their shard between the two tables of one keyspace; the index
 * tells shards apart. False for ranges, where it depends on the keys, and for rendezvous, where the
 * index does not. */
bool placement_moved(const struct placement *before,
                     const struct placement *after,
                     uint32_t *out_millionths);
/* The least that any even placement would move. */
uint32_t placement_moved_least(uint16_t shards_before, uint16_t shards_after);

#endif
