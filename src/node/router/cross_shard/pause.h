/* Holds up the writes to all shards of a Raft keyspace, so that snapshots which are taken meanwhile
 * are one point in time. Reads go on. */
#ifndef Q_NODE_ROUTER_CROSS_SHARD_PAUSE_H
#define Q_NODE_ROUTER_CROSS_SHARD_PAUSE_H

#include "core/cluster/map.h"
#include "node/parts.h"

/* The caller owns it and keeps it until `done` or node_pause_cancel. */
struct write_pause {
    void (*done)(struct write_pause *pause); /* In: called once, maybe at once. */
    void *owner;                             /* In: for the caller. */
    bool is_held;    /* Out: writes are paused; after node_pause_end, they were all the time. */
    bool is_busy;    /* Out: it could not begin because of a long script or transaction. */
    uint64_t number; /* Out of node_pause_begin, in for node_pause_end; below 2^53. */
};

/* The pause ends by itself after `limit_ms`, which includes the wait for it. The keyspace is there,
 * and the cluster has version 3. */
void node_pause_begin(struct router *router,
                      struct write_pause *pause,
                      keyspace_id id,
                      uint32_t limit_ms);
void node_pause_end(struct router *router, struct write_pause *pause);
/* `done` will not be called. */
void node_pause_cancel(struct router *router, struct write_pause *pause);

#endif
