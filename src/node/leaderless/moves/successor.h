/* Another number of shards for a leaderless keyspace (core/cluster/change/change_successor.c).
 *
 * The map has a second set of shards for it, whose replicas are new: they serve nobody, and nothing
 * counts as stable while they are. Each asks, for every shard that there is, any of its replicas
 * for what is to go to its own: first for all, then again and again for what has come since.
 *
 *     following ── all have it ──> sealed ── all have the last of it ──> in force
 *         ^                          │
 *         └───── SEALED_MS later ────┘
 *
 * Between the two nobody writes to the keyspace, and reads of a majority wait as well: else one of
 * an old majority could miss what has been written to the new one. Other reads go on. Old tokens
 * stay good: the new shards have everything up to the time at which they take over, and say so.
 */
#ifndef Q_NODE_LEADERLESS_MOVES_SUCCESSOR_H
#define Q_NODE_LEADERLESS_MOVES_SUCCESSOR_H

#include "node/leaderless/copies.h"

/* True of a copy that gets its state in this way: its shard is to take over, or has just done so.
 */
bool successor_is(const struct copy *copy);
void successor_turn(struct copy *copy);
void successor_answered(struct copy *copy,
                        const struct leaderless_message *answer,
                        const struct origin_operation *records);
void successor_stop(struct copy *copy);

#endif
