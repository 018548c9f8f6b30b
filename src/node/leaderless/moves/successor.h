/* Fills the new shards in a reshard of a leaderless keyspace. The new set of shards is called the
 * successor (core/cluster/change/change_successor.c).
 *
 * Version vectors belong to one shard, and there is no leader that could transfer keys at a point
 * in a log. So the new shards are filled beside the old ones. Each new replica scans every old
 * shard for its keys, and then keeps fetching newer writes. Meanwhile it serves no request, and
 * keeps the stable time (below which tombstones are purged) from advancing.
 *
 * When all new replicas have caught up, the keyspace is *sealed*: the old shards stop accepting
 * writes. When all new replicas have the last writes, they start serving. If that takes longer than
 * SEALED_MS, the seal is lifted and they go back to fetching.
 *
 * While the keyspace is sealed, writes wait. Quorum reads wait too, because a majority of an old
 * shard could miss a write to a new one. Clients' causal tokens stay valid, because the new shards'
 * version vectors cover every write before the switch.
 */
#ifndef Q_NODE_LEADERLESS_MOVES_SUCCESSOR_H
#define Q_NODE_LEADERLESS_MOVES_SUCCESSOR_H

#include "node/leaderless/shards.h"

/* Whether a reshard is filling the replica: its shard is going to take over, or has just done
 * so. */
bool successor_is(const struct leaderless_replica *replica);
/* Whether the replica's shard has taken over, so that the replica serves after the next log
 * sync. */
bool successor_is_activating(const struct leaderless_replica *replica);
void successor_turn(struct leaderless_replica *replica);
void successor_answered(struct leaderless_replica *replica,
                        const struct leaderless_message *answer,
                        const struct origin_operation *records);
void successor_stop(struct leaderless_replica *replica);

#endif
