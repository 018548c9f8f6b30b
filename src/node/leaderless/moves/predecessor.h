/* The old shards' side of a reshard (successor.h): serves their keys to the new shards.
 *
 * No single replica knows a shard's last write, because all accept writes. So the keyspace is
 * *sealed*: each replica stops writing, and reports where its stream ends. A replica whose V covers
 * all those ends has every write, and says so in its last page.
 */
#ifndef Q_NODE_LEADERLESS_MOVES_PREDECESSOR_H
#define Q_NODE_LEADERLESS_MOVES_PREDECESSOR_H

#include "node/leaderless/shards.h"

/* The map has changed: whether the keyspace is sealed. */
void predecessor_follow_map(struct leaderless_replica *replica);
/* Whether a page for shard `group` on node `to` is waiting for the pacer or the disk. */
bool predecessor_is_reading(const struct leaderless_replica *replica, node_id to, group_id group);
/* Whether the replica answers the shards of that keyspace. It does not during a resync. */
bool predecessor_serves(const struct leaderless_replica *replica, keyspace_id successor);
/* "What have you got for me that I have not?" By a FETCH with `other`. */
void predecessor_asked(struct leaderless_replica *replica,
                       node_id from,
                       const struct leaderless_message *question);

#endif
