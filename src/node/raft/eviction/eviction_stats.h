/* The statistics of keyspaces that have an eviction policy. Every node has those of the whole
 * cluster, from its own replicas and from the reports of the shards' leaders, so they can be about
 * a second old. */
#ifndef Q_NODE_RAFT_EVICTION_EVICTION_STATS_H
#define Q_NODE_RAFT_EVICTION_EVICTION_STATS_H

#include "core/cluster/map_limits.h"
#include "node/parts.h"

#include <stdbool.h>

/* The counts are of what this process has seen or been told since it started, and never
 * decrease. */
struct eviction_stats {
    uint64_t live_bytes;     /* What the quota counts: keys and values, once for each shard. */
    uint64_t evicted_keys;   /* In all shards of the keyspace. */
    uint64_t write_waits;    /* How often a write had to wait for evictions. */
    uint64_t refused_writes; /* Writes that got OOM. */
    bool is_out_of_memory;   /* The keyspace is over its quota, and no key may be evicted. */
};

/* All zero for a keyspace that has had no policy since this process started. `live_bytes` is 0
 * while the keyspace has no policy. */
struct eviction_stats eviction_stats_of(const struct groups *groups, keyspace_id id);
/* The sums over all keyspaces, including dropped ones. */
struct eviction_stats eviction_stats_total(const struct groups *groups);

#endif
