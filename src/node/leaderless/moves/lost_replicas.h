/* Decides when a replica move may go on without a replica, and without the writes that only that
 * replica has.
 *
 * An operator declares a node lost by removing it. The same command also removes live nodes, so a
 * node's silence counts only while this node can rule out that it is isolated itself.
 */
#ifndef Q_NODE_LEADERLESS_MOVES_LOST_REPLICAS_H
#define Q_NODE_LEADERLESS_MOVES_LOST_REPLICAS_H

#include "base/ids.h"
#include "node/parts.h"

#include <stdbool.h>

/* Measures the silence of peers. Call it every `interval_ms`, well within an election timeout. */
void lost_replicas_watch(struct leaderless_shards *shards, uint64_t interval_ms);
/* Whether node `id` has left, has lost its data directory, or is dead and being removed. */
bool lost_replicas_have(const struct leaderless_shards *shards, node_id id);

#endif
