/* Stable time: everything written up to it is at every replica that is to have it.
 *
 * The minimum of V over all shards, their replicas and the origins that may write there. Each node
 * reports the minimum over what it holds; who has not reported, and a replica that has not got its
 * first state, count as 0. It only grows. What is below it needs no token, and a deletion below it
 * can be forgotten: over ALL shards, because a client may carry what it saw in one to another.
 *
 * A report says under which cluster map it was made. When the replicas of a shard or the origins
 * change, reports from before count for nothing: they speak of another set.
 */
#ifndef Q_CORE_LEADERLESS_STABLE_H
#define Q_CORE_LEADERLESS_STABLE_H

#include "core/leaderless/vector.h"

struct stable_report {
    node_id node;
    uint64_t map_version;
    hlc_time low;
};

/* Zeroed: knows of nobody and stays at 0. */
struct stable {
    hlc_time time;
    uint64_t since; /* Map version from which reports count. */
    size_t count;
    struct stable_report reports[CLUSTER_NODES_MAX]; /* Of all nodes with leaderless replicas. */
};

/* These nodes hold leaderless replicas, pending ones included, since map version `since`. Keeps the
 * reports of those that remain. */
void stable_set_nodes(struct stable *stable, uint64_t since, const node_id *nodes, size_t count);
/* A node's report, durable there; this node's as well. Older and unknown ones are ignored. */
void stable_reported(struct stable *stable, const struct stable_report *report);
/* A peer's stable time, or what the log remembers: once true it stays true. */
void stable_adopt(struct stable *stable, hlc_time time);

#endif
