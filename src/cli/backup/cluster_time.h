/* The time of a cluster, for a tool on a machine whose own time of day may be wrong. */
#ifndef Q_CLI_BACKUP_CLUSTER_TIME_H
#define Q_CLI_BACKUP_CLUSTER_TIME_H

#include "cli/connect/cluster_client.h"
#include "cli/connect/cluster_session.h"

/* A zeroed one gives this machine's time of day. */
struct cluster_time {
    uint64_t told_ms;      /* What the cluster has said, ... */
    uint64_t monotonic_ms; /* ... and when. */
};

/* Asks a node for cluster time, or for its own clock if it reports none. If it tells neither, this
 * warns and returns a zeroed result. */
struct cluster_time cluster_time_ask(const struct cluster_client *client,
                                     struct cluster_session *session);
/* Milliseconds since 1970. Steps of this machine's clock do not affect a time that was told. */
uint64_t cluster_time_now_ms(struct cluster_time time);

#endif
