/* Takes in the versions that a removed node hands over (control/map/handover.h).
 *
 * Their origin's stream is closed, and version vectors may cover them although they never arrived.
 * So a replica of the key's present shard logs each as a write of its own: a copy (version.h) with
 * a new dot and the old stamp. It replicates like any write, and loses against every later one. No
 * later deletion is forgotten, because no tombstone is purged while the map awaits the node.
 */
#ifndef Q_NODE_LEADERLESS_MOVES_ADOPTION_H
#define Q_NODE_LEADERLESS_MOVES_ADOPTION_H

#include "node/leaderless/shards.h"

/* Logs what the replica lacks of `late`. Returns the time of the write that now stands for it,
 * which may be an existing one, or 0 if the replica cannot take it now. */
hlc_time adoption_take(struct leaderless_replica *replica, const struct leaderless_record *late);
/* Returns the map version in which leaderless replicas last changed; 0 if this node has none. */
uint64_t adoption_layout(const struct leaderless_shards *shards);
/* Whether all replicas have all writes up to `time`. If not, they work towards that. */
bool adoption_is_stable(struct leaderless_shards *shards, hlc_time time);

#endif
