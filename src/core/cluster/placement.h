/* Maps a key to its shard.
 *
 * DESIGN
 *
 * Every kind of placement compiles to one table of points in ascending order. Each point starts a
 * range that belongs to one shard. A key is mapped to a point, and a binary search, typically among
 * a few dozen entries, finds the range that contains it.
 *   slots    point = CRC16 slot of the key, 0..16383 (core/cluster/slot), or of its prefix
 *            (core/cluster/prefix_rules)
 *   ring     point = 63 bits of the key's hash; each shard has `virtual_nodes` tokens
 *   mod      point = hash of the key modulo the number of shards
 *   ranges   point = number of the key's range among the sorted split points; a shard that
 *            was added later may have split an existing range
 *   full     point = 0
 *   rendezvous  point = index of the shard whose label scores highest with the key's hash
 *
 * Except for ranges, only the hash tag counts (the text inside a key's first {...}), as in Redis,
 * so that users can keep keys together.
 *
 * A table depends only on the keyspace's description (kind, number of shards, first number of
 * shards, virtual nodes, splits), not on its history. Adding shard n has these effects:
 *   slots    Each shard gives its surplus slots to n, which is the minimal movement. The first
 *            `first_count` shards start with contiguous ranges. Removing the last shard spreads
 *            its slots evenly.
 *   ring     n gets `virtual_nodes` arcs of equal length, each cut from the largest arc of the
 *            largest shard, which is minimal up to rounding. Tokens are chosen, not hashed:
 *            hashed tokens would make some shards 50 % larger than others.
 *   mod      Nearly all keys move.
 *
 * These three kinds can remove only their last shard. In rendezvous a shard is identified by its
 * label, not its index, so any shard can be added or removed, and only its own keys move
 * (docs/decisions/0025).
 *
 * docs/internals/cluster.md has figures. The functions are pure; the caller provides the memory.
 */
#ifndef Q_CORE_CLUSTER_PLACEMENT_H
#define Q_CORE_CLUSTER_PLACEMENT_H

#include "core/cluster/map.h"
#include "core/cluster/slot.h"

/* Limit on the tokens of all shards of a ring: 1.5 MiB of table and scratch. */
#define PLACEMENT_TOKENS_MAX        65536
#define PLACEMENT_VIRTUAL_NODES     64 /* Default number of tokens per shard. */
#define PLACEMENT_VIRTUAL_NODES_MAX 1024
#define PLACEMENT_RING_SIZE         ((uint64_t)1 << 63)
/* Rendezvous: a label is one byte, and a lookup scores every shard. */
#define PLACEMENT_LABELS 256

struct placement_point {
    uint64_t start;
    uint32_t index; /* The shard's index in its keyspace. */
    group_id group;
};

/* A compiled table. It points into the memory that it was built in. */
struct placement {
    enum cluster_placement kind;
    uint16_t shard_count;
    size_t count; /* Number of points, at least 1; the first starts at 0. */
    struct placement_point *points;
    struct cluster_split *splits; /* Ranges: by point; the first is empty. Rendezvous: labels. */
    const struct prefix_rules *prefixes; /* NULL = none. */
};

/* A range of points that belongs to one shard. */
struct placement_range {
    uint64_t first; /* Points, both included. */
    uint64_t last;
    group_id group;
    struct bytes lower; /* Ranges only: first key, borrowed from the placement. */
    struct bytes upper; /* Ranges only: the key after the last; empty for the last range. */
};

/* Whether the keyspace's counts and options are valid for its kind of placement. */
bool placement_fits(const struct cluster_keyspace *keyspace);

/* The description that the keyspace has when its reshard, if any, is over. */
struct cluster_keyspace placement_after_reshard(const struct cluster_keyspace *keyspace);
/* Whether two descriptions of one keyspace agree in what a reshard can change. */
bool placement_is_same(const struct cluster_keyspace *a, const struct cluster_keyspace *b);

/* Whether the keyspace has prefix rules, before or after its reshard. */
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
/* Returns a shard's rendezvous label: the byte in its split, or its index if the split is empty. */
uint16_t placement_label(const struct cluster_split *split, uint16_t index);

/* Bytes that placement_build needs for that description, scratch included. */
size_t placement_size(const struct cluster_keyspace *keyspace);

/* Compiles the table of a keyspace of the map. `memory` has placement_size(keyspace) bytes and is
 * aligned for any type. The placement keeps pointing into `memory`, but not into the map. To
 * preview a reshard, pass a copy of the keyspace with another shard_count; shards that are not in
 * the map then get group 0. Returns false if placement_fits fails, or if the placement needs the
 * split of a shard that is not in the map. */
bool placement_build(struct placement *placement,
                     const struct cluster_map *map,
                     const struct cluster_keyspace *keyspace,
                     void *memory);

/* Like placement_build, but without a map, so all group ids are 0. The keyspace must pass
 * placement_fits. For ranges, `splits` holds the first key of each shard, by index. */
void placement_build_alone(struct placement *placement,
                           const struct cluster_keyspace *keyspace,
                           const struct cluster_split *splits,
                           void *memory);

/* placement_blend builds the table for the middle of a reshard by slots. Shard i has migrated its
 * slots below passed[i], so those slots get their owners from `after`. Its other slots stay as in
 * `before`. `memory` has PLACEMENT_BLEND_SIZE bytes. */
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
/* Returns the index of the range that contains `point`, for placement_range. O(log n). */
size_t placement_place_of(const struct placement *placement, uint64_t point);

/* Returns range number `at`, which must be below placement->count. The ranges ascend without gaps,
 * and adjacent ranges of one shard are joined. Used by CLUSTER SLOTS, and by scans in point
 * order. */
struct placement_range placement_range(const struct placement *placement, size_t at);

/* Sets takes[i] for each shard i of `after` that receives keys with hash slots in [from, to) from
 * shard `index` of `before`. This includes that shard itself if it keeps some. In placements other
 * than slots, any slot can have keys of any shard. */
void placement_takers(const struct placement *before,
                      const struct placement *after,
                      uint32_t index,
                      uint16_t from,
                      uint16_t to,
                      bool *takes);

#endif
