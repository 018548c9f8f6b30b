/* Reports the keyspaces that have an eviction policy, as metrics and as JSON. */
#ifndef Q_FRONT_STATS_EVICTION_REPORT_H
#define Q_FRONT_STATS_EVICTION_REPORT_H

#include "base/os/buf.h"

#include <jansson.h>

struct front;

void eviction_report_print_metrics(struct buf *out, const struct front *front);
/* Adds `keyspace_eviction` to the answer of /status or /v1/cluster, if a keyspace has a policy. */
void eviction_report_add_json(json_t *root, const struct front *front);

#endif
