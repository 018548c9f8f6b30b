/* Pauses the writes to all shards of one Raft keyspace, or of all, so that snapshots which are
 * taken meanwhile show one point in time. Reads continue.
 *
 * A pause is one transaction across shards. So it locks all shards in one round, and cannot
 * deadlock with another pause. */
#ifndef Q_NODE_ROUTER_CROSS_SHARD_PAUSE_H
#define Q_NODE_ROUTER_CROSS_SHARD_PAUSE_H

#include "core/cluster/map.h"
#include "node/parts.h"

/* The caller owns this struct, and keeps it until `done` or node_pause_cancel. */
struct write_pause {
    void (*done)(struct write_pause *pause); /* In: called once, maybe at once. */
    void *owner;                             /* In: for the caller. */
    bool is_held;    /* Out: writes are paused; after node_pause_end: they were throughout. */
    bool is_busy;    /* Out: a long script or transaction kept the pause from beginning. */
    uint64_t number; /* Set by node_pause_begin, passed to node_pause_end; below 2^53. */
};

/* `id` is a Raft keyspace, or KEYSPACE_NONE for all in this node's map. The pause ends by itself
 * after `limit_ms`, which includes the wait for it to begin. */
void node_pause_begin(struct router *router,
                      struct write_pause *pause,
                      keyspace_id id,
                      uint32_t limit_ms);
/* Returns a limit for a pause that a node ends itself, after two rounds of reads. */
uint32_t node_brief_pause_ms(const struct router *router, keyspace_id id);
void node_pause_end(struct router *router, struct write_pause *pause);
/* `done` will not be called. Writes go on, one round sooner than after node_pause_end. */
void node_pause_cancel(struct router *router, struct write_pause *pause);

#endif
