/* Reports replicas that are running but not up to date, for /status and /metrics. */
#ifndef Q_FRONT_STATS_LAGGING_REPLICAS_H
#define Q_FRONT_STATS_LAGGING_REPLICAS_H

#include "base/os/buf.h"
#include "node/control/health/tolerance.h"

#include <jansson.h>

/* The most replicas that are listed. Those that have made progress or failed come first. */
#define LAGGING_REPLICAS_LISTED_MAX 100

/* Appends, for example, "node 3 receives a snapshot: 40 % of 9000 bytes, about 12 s left". */
void lagging_replica_describe(struct buf *out, const struct replica_health *health);
/* Returns a JSON array, which the caller owns. */
json_t *lagging_replicas_json(const struct node *node);
void lagging_replicas_print_metrics(struct buf *out, const struct node *node);

#endif
