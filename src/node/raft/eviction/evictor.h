/* Proposes the entries that bring a keyspace back within its quota.
 *
 * The quota is the keyspace's, not a shard's, so the coldest keys go first wherever they are. The
 * nodes whose rank (usage.h) is near the highest divide the excess by their sizes, and each takes
 * its part from its coldest shard, a batch at a time. A batch ends at the first key that is much
 * warmer than the coldest of any other shard. Bytes that are being evicted count as gone.
 */
#ifndef Q_NODE_RAFT_EVICTION_EVICTOR_H
#define Q_NODE_RAFT_EVICTION_EVICTOR_H

#include "node/parts.h"

#include <stddef.h>
#include <stdint.h>

struct keyspace_usage;
struct shard_usage;

/* What is left of one turn's work, for all keyspaces. */
struct evictor_budget {
    size_t steps;
    uint64_t until_ms;
};

/* Evicts this node's part of the excess, as far as the budget goes. Returns when it has more to do
 * even if no size changes; UINT64_MAX = never. */
uint64_t evictor_turn(struct groups *groups,
                      struct keyspace_usage *keyspace,
                      struct evictor_budget *budget);
/* This node's rank in the keyspace; 0 while the keyspace is idle or far below its quota. */
uint64_t evictor_rank(const struct groups *groups, const struct keyspace_usage *keyspace);
/* Ends the steps that the shard's leader has applied. Returns the bytes of their victims. */
uint64_t evictor_end_steps(struct shard_usage *shard);

#endif
