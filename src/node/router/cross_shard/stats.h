/* How much of a node's work crosses shards, since its start. */
#ifndef Q_NODE_ROUTER_CROSS_SHARD_STATS_H
#define Q_NODE_ROUTER_CROSS_SHARD_STATS_H

#include "node/parts.h"

#include <stdint.h>

struct cross_shard_stats {
    uint64_t committed; /* Transactions that took locks. */
    uint64_t read;      /* Those that needed none. */
    uint64_t failed;
    uint64_t groups;  /* Of several transactions, ... */
    uint64_t grouped; /* ... and those transactions. */
    uint64_t waits;   /* Rounds in which a lock was not granted. */
    uint64_t restarts;
    uint64_t recovered; /* Locks and decisions whose coordinator was silent. */
};

struct cross_shard_stats node_cross_shard_stats(const struct router *router);

#endif
