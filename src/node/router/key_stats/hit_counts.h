/* Counts the reads of each keyspace that found their key, and those that did not.
 *
 * A node counts for its own clients. It sends each second's counts to
 * its peers (PEER_HITS), so that any node can show a keyspace's hit ratio. Reports are not
 * acknowledged, so the counts of a lost one are missing at that peer.
 */
#ifndef Q_NODE_ROUTER_KEY_STATS_HIT_COUNTS_H
#define Q_NODE_ROUTER_KEY_STATS_HIT_COUNTS_H

#include "base/cursor.h"
#include "base/ids.h"
#include "core/cluster/map_limits.h"
#include "node/parts.h"

struct hit_count {
    uint64_t hits;
    uint64_t misses;
};

/* The counts since this node started. */
struct keyspace_hits {
    keyspace_id id;
    struct hit_count own;      /* Of this node's clients. */
    struct hit_count reported; /* The part of `own` that has been sent. */
    struct hit_count others;   /* What the peers have reported. */
};

/* Zeroed = nothing is counted. */
struct hit_counts {
    struct keyspace_hits keyspaces[CLUSTER_KEYSPACES_MAX];
    size_t keyspace_count;
    uint64_t report_at_ms; /* 0 = there is nothing to report. */
};

/* KEYSPACE_NONE is keyspace 0, as in a request. Ignores a keyspace that has been dropped. */
void hit_counts_add(struct router *router, keyspace_id id, struct hit_count more);
struct keyspace_hits hit_counts_of(const struct router *router, keyspace_id id);

void hit_counts_tick(struct router *router);
uint64_t hit_counts_deadline(const struct router *router);
void hit_counts_receive(struct router *router,
                        node_id from,
                        uint64_t incarnation,
                        struct reader *r);

#endif
