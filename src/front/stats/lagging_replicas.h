/* Replicas that run but are not current, as /status and /metrics show them. */
#ifndef Q_FRONT_STATS_LAGGING_REPLICAS_H
#define Q_FRONT_STATS_LAGGING_REPLICAS_H

#include "base/os/buf.h"
#include "node/control/health/tolerance.h"

#include <jansson.h>

/* The most that are listed. Those with progress or a failure to show come first. */
#define LAGGING_REPLICAS_LISTED_MAX 100

/* Appends, for example, "node 3 receives a snapshot: 40 % of 9000 bytes, about 12 s left". */
void lagging_replica_describe(struct buf *out, const struct replica_health *health);
/* An array, which the caller owns. */
json_t *lagging_replicas_json(const struct node *node);
void lagging_replicas_print_metrics(struct buf *out, const struct node *node);

#endif
