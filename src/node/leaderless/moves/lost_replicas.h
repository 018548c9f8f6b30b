/* Decides when a move may give up a replica, and with it the writes that only it has.
 *
 * An operator declares a node lost by removing it. A live node is removed with the same command,
 * so its silence counts only where this node's own isolation cannot explain it.
 */
#ifndef Q_NODE_LEADERLESS_MOVES_LOST_REPLICAS_H
#define Q_NODE_LEADERLESS_MOVES_LOST_REPLICAS_H

#include "base/ids.h"
#include "node/parts.h"

#include <stdbool.h>

/* Measures the silence of peers. Call it every `interval_ms`, well within an election timeout. */
void lost_replicas_watch(struct leaderless_shards *shards, uint64_t interval_ms);
/* The node has left, has lost its directory, or is dead and under removal. */
bool lost_replicas_have(const struct leaderless_shards *shards, node_id id);

#endif
