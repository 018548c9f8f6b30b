/* Counters of a node's transactions across shards, since its start. */
#ifndef Q_NODE_ROUTER_CROSS_SHARD_STATS_H
#define Q_NODE_ROUTER_CROSS_SHARD_STATS_H

#include "node/parts.h"

#include <stdint.h>

struct cross_shard_stats {
    uint64_t committed; /* Transactions that took locks. */
    uint64_t read;      /* Read-only transactions that needed no locks. */
    uint64_t failed;
    uint64_t groups;  /* Commit groups of several transactions. */
    uint64_t grouped; /* Transactions in those groups. */
    uint64_t waits;   /* Rounds in which a lock was not granted. */
    uint64_t restarts;
    uint64_t recovered; /* Locks and decisions whose coordinator was silent. */
};

struct cross_shard_stats node_cross_shard_stats(const struct router *router);

#endif
