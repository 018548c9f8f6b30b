/* What a key is at one replica, and what may take its place: the rules of `lww` keyspaces.
 *
 * DESIGN
 *
 * A key has one version or none. The last writer wins, by dot; replicas that have seen the same
 * writes in any order hold the same version. A deletion is a version too, a tombstone, or a replica
 * that missed it would bring the old value back. It may be dropped when no older version can arrive
 * any more: when its time is stable (stable.h) over all shards. From then on the vector alone says
 * that it was there: whoever covers a dot and lacks it has had it, and it was replaced or deleted.
 * That is the rule against resurrection, and it has no exception: everything that comes in is
 * held against the vector, whatever way it came.
 *
 * Read repair may store a version that the vector does not cover yet. Nobody raises the vector
 * for it: versions before it may be missing still.
 *
 * Decisions are taken when an operation is applied, not when it arrives: in between others are.
 */
#ifndef Q_CORE_LEADERLESS_VERSION_H
#define Q_CORE_LEADERLESS_VERSION_H

#include "core/leaderless/vector.h"

/* Zeroed: there is none. */
struct version {
    struct dot dot;
    bool is_tombstone;
    hlc_time expires; /* Reads as a tombstone from then on; 0 = never. */
};

static inline bool version_exists(const struct version *version)
{
    return version->dot.hlc != 0;
}

/* True when `incoming` is to be stored in place of `current`. `applied` is V of the replica before
 * this operation; for a unit of keys that is being moved here it is what was received of that unit,
 * and not the shard's V, which says nothing about them. */
bool version_replaces(const struct version *current,
                      const struct version *incoming,
                      const struct vector *applied);

/* Reads find nothing: deleted, or expired by `now`, the largest hlc that this node and the client
 * have seen. */
bool version_is_gone(const struct version *version, hlc_time now);

/* True when the replica may forget it: gone for everybody, and nothing older can come. Never while
 * its unit of keys is being moved: the other side might not have heard of it. */
bool version_may_be_purged(const struct version *version, hlc_time stable, bool is_moving);

#endif
