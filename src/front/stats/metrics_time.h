/* Prints the metrics of cluster time, and of shards whose time is or was ahead of cluster time. */
#ifndef Q_FRONT_STATS_METRICS_TIME_H
#define Q_FRONT_STATS_METRICS_TIME_H

#include "base/os/buf.h"
#include "node/parts.h"

void metrics_print_time(struct buf *out, const struct node *node);

#endif
