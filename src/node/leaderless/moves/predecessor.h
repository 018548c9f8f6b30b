/* The old shards' side of a leaderless reshard: serves their keys to the new shards, the successors
 * (successor.h).
 *
 * No single replica knows a shard's last write, because all accept writes. So the keyspace is
 * sealed: each replica stops accepting writes and reports its last one. A replica whose version
 * vector covers all those last writes has every write, and says so in its last page.
 */
#ifndef Q_NODE_LEADERLESS_MOVES_PREDECESSOR_H
#define Q_NODE_LEADERLESS_MOVES_PREDECESSOR_H

#include "node/leaderless/shards.h"

/* Updates the replica's successor keyspace and seal after a change of the cluster map. */
void predecessor_follow_map(struct leaderless_replica *replica);
/* Whether a page for shard `group` on node `to` is waiting for the pacer or the disk. */
bool predecessor_is_reading(const struct leaderless_replica *replica, node_id to, group_id group);
/* Whether the replica serves pages to the shards of keyspace `successor`. False while it
 * resynchronizes with its peers. */
bool predecessor_serves(const struct leaderless_replica *replica, keyspace_id successor);
/* Handles a new shard's request for a page: a LEADERLESS_MSG_FETCH with `other` set. */
void predecessor_asked(struct leaderless_replica *replica,
                       node_id from,
                       const struct leaderless_message *question);

#endif
