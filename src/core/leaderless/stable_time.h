/* The stable time: every leaderless write up to it has reached all its replicas.
 *
 * Tombstones and token entries must be dropped eventually. A fixed grace period would revive
 * deleted keys after a longer outage. So they are dropped below the minimum of the version vectors
 * over all origins and replicas. The minimum spans all shards, because a client carries
 * dependencies from one to another.
 *
 * Each node reports the minimum over its own replicas. A node that has not reported, and a replica
 * without a state, count as 0. Reports from before the last change of replicas are ignored, because
 * they describe another set. The stable time never decreases.
 */
#ifndef Q_CORE_LEADERLESS_STABLE_TIME_H
#define Q_CORE_LEADERLESS_STABLE_TIME_H

#include "core/leaderless/vector.h"

struct stable_report {
    node_id node;
    uint64_t map_version;
    hlc_time low;
};

/* Zeroed: there are no nodes, and the time stays 0. */
struct stable {
    hlc_time time;
    uint64_t since; /* Map version from which reports count. */
    size_t count;
    /* One for each node with leaderless replicas. */
    struct stable_report reports[CLUSTER_NODES_MAX];
};

/* Sets the nodes that hold leaderless replicas, pending ones included, since map version `since`.
 * Keeps the reports of nodes that remain. */
void stable_set_nodes(struct stable *stable, uint64_t since, const node_id *nodes, size_t count);
/* Handles a report from any node, including this one. What it reports must be durable on that node.
 * Reports for an older map and from unknown nodes are ignored. */
void stable_reported(struct stable *stable, const struct stable_report *report);
/* Raises the stable time to a peer's or a logged value. A time that was once stable stays
 * stable. */
void stable_adopt(struct stable *stable, hlc_time time);

#endif
