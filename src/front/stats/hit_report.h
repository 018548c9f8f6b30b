/* Reports the hits and misses of each keyspace, as metrics and as JSON. */
#ifndef Q_FRONT_STATS_HIT_REPORT_H
#define Q_FRONT_STATS_HIT_REPORT_H

#include "base/os/buf.h"

#include <jansson.h>

struct node;

/* Prints the counts of this node's clients. */
void hit_report_print_metrics(struct buf *out, const struct node *node);
/* Returns the counts of the whole cluster, for the keyspaces that have been read. The caller owns
 * the result. */
json_t *hit_report_json(const struct node *node);

#endif
