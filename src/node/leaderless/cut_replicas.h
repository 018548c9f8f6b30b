/* Follows the leaderless replicas that have started with a cut log (wal_is_cut).
 *
 * Such a replica may have lost a write that it had confirmed, so a read quorum with it need not
 * overlap the write's. It says so in its answers (struct holder), until its resync has fetched the
 * state of every other replica. Under the dialects' profiles it counts as usual, because their
 * contracts promise service while a node is down.
 */
#ifndef Q_NODE_LEADERLESS_CUT_REPLICAS_H
#define Q_NODE_LEADERLESS_CUT_REPLICAS_H

#include "base/ids.h"
#include "node/parts.h"

#include <stdbool.h>
#include <stddef.h>

/* Clears `is_cut` of the replicas that have fetched enough. Returns whether none is left. */
bool cut_replicas_review(struct leaderless_shards *shards);
/* Lets cut replicas do without the state of node `lost`. Returns how many share a shard with it. */
size_t cut_replicas_waive(struct leaderless_shards *shards, node_id lost);

#endif
