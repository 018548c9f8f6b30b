/* Replicas of a keyspace that is being resharded (successor.h): they say what goes to the
 * successor's shards, and when nobody writes any more.
 *
 * While the keyspace is sealed no replica stamps a write. Each tells the others how far it had got,
 * and who covers what all of them have said has everything that was ever written to the shard.
 */
#ifndef Q_NODE_LEADERLESS_MOVES_PREDECESSOR_H
#define Q_NODE_LEADERLESS_MOVES_PREDECESSOR_H

#include "node/leaderless/copies.h"

/* The map has changed: whether the keyspace is sealed. */
void predecessor_follow_map(struct copy *copy);
/* Another replica says what it has. */
void predecessor_reported(struct copy *copy, node_id from, const struct leaderless_message *report);
/* "What have you got for me that I have not?" By a FETCH with `other`. */
void predecessor_asked(struct copy *copy, node_id from, const struct leaderless_message *question);

#endif
