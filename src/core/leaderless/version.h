/* Last writer wins: a key's version at one replica, and which versions may replace it.
 *
 * Each write has an id, its dot, and each replica a version vector V (vector.h). The later dot
 * wins, so replicas that apply the same writes in any order agree. A deletion cannot simply remove
 * the key, because a replica that missed it would bring the value back. It leaves a tombstone,
 * which is purged once it is stable (stable_time.h).
 *
 * After that, the vector prevents a resurrection: if V covers a dot that the replica does not
 * store, that version was replaced or deleted. Every incoming version is tested against V, however
 * it arrives. The test runs when the version is applied, because V may advance while it waits for
 * the log.
 *
 * Read repair may store a version that V does not cover. V is not raised for it, because earlier
 * writes of its origin may be missing.
 *
 * Several replicas may each log a *copy* of one retried write, under their own dots. The copies
 * share a *stamp*, which orders them in place of the dot, so no other write comes between them.
 */
#ifndef Q_CORE_LEADERLESS_VERSION_H
#define Q_CORE_LEADERLESS_VERSION_H

#include "core/leaderless/vector.h"

/* A zeroed version means that there is none. */
struct version {
    struct dot dot;
    struct dot stamp; /* Set only in a copy, and earlier than `dot`. */
    bool is_tombstone;
    /* In a copy: the write replaced a value. Later copies of it give the client the same reply. */
    bool had_value;
    hlc_time expires; /* Reads as a tombstone from then on; 0 = never. */
};

static inline bool version_exists(const struct version *version)
{
    return version->dot.hlc != 0;
}

/* The write's place in the order of its key, and the version that clients see. */
static inline struct dot version_stamp(const struct version *version)
{
    return version->stamp.hlc != 0 ? version->stamp : version->dot;
}

/* Orders by stamp, and the copies of one write by dot. */
int version_compare(const struct version *a, const struct version *b);

/* Whether `incoming` is to be stored in place of `current`. `applied` is the replica's V before
 * this operation. For keys that are being moved to this shard, pass the vector received with those
 * keys instead, because the shard's V says nothing about them. */
bool version_replaces(const struct version *current,
                      const struct version *incoming,
                      const struct vector *applied);

/* Whether reads find nothing: the version is absent, deleted, or expired at `now`, the largest time
 * that this node and the client have seen. */
bool version_is_gone(const struct version *version, hlc_time now);

/* Whether the version is stable, and deleted or expired. False while its keys move, because their
 * new owner may not have it yet. */
bool version_may_be_purged(const struct version *version, hlc_time stable, bool is_moving);

#endif
