/* Reshards a leaderless keyspace into a second set of shards, its *successor*
 * (core/cluster/change/change_successor.c).
 *
 * Version vectors belong to a shard, and no leader could hand keys over at a point in a log. So the
 * new shards are filled beside the old ones. Each new replica scans every old shard for its keys,
 * and then keeps fetching newer writes. Meanwhile it serves no request, and holds the stable time
 * back.
 *
 *     following ── all have caught up ──> sealed ── all have the last writes ──> in force
 *         ^                                 │
 *         └───────── SEALED_MS later ───────┘
 *
 * Under the seal, writes wait. So do quorum reads, because an old majority could miss a write to
 * the new one. Tokens stay valid: the new shards' floor covers every write before the switch.
 */
#ifndef Q_NODE_LEADERLESS_MOVES_SUCCESSOR_H
#define Q_NODE_LEADERLESS_MOVES_SUCCESSOR_H

#include "node/leaderless/shards.h"

/* True of a replica that gets its state in this way: its shard is to take over, or has just done
 * so.
 */
bool successor_is(const struct leaderless_replica *replica);
/* Whether its shard has taken over, so that the replica serves after the next sync of the log. */
bool successor_is_activating(const struct leaderless_replica *replica);
void successor_turn(struct leaderless_replica *replica);
void successor_answered(struct leaderless_replica *replica,
                        const struct leaderless_message *answer,
                        const struct origin_operation *records);
void successor_stop(struct leaderless_replica *replica);

#endif
