/* Gives a tool the cluster's time, because the clock of the machine that runs the tool may be
 * wrong. */
#ifndef Q_CLI_BACKUP_CLUSTER_TIME_H
#define Q_CLI_BACKUP_CLUSTER_TIME_H

#include "cli/connect/cluster_client.h"
#include "cli/connect/cluster_session.h"

/* A zeroed struct yields this machine's time of day. */
struct cluster_time {
    uint64_t told_ms;      /* The time that the cluster reported. */
    uint64_t monotonic_ms; /* The local monotonic clock at that moment. */
};

/* Asks a node for cluster time, or for its own clock if it reports none. If both fail, prints an
 * error and returns a zeroed result. */
struct cluster_time cluster_time_ask(const struct cluster_client *client,
                                     struct cluster_session *session);
/* Returns milliseconds since 1970. If the cluster reported its time, steps of this machine's clock
 * have no effect. */
uint64_t cluster_time_now_ms(struct cluster_time time);

#endif
