/* Reports what the loss of each zone would do, and whether --span-zones is in force, as metrics and
 * as JSON. */
#ifndef Q_FRONT_STATS_ZONE_REPORT_H
#define Q_FRONT_STATS_ZONE_REPORT_H

#include "base/os/buf.h"

#include <jansson.h>

struct node;

void zone_report_print_metrics(struct buf *out, const struct node *node);
/* Adds `zones` and `span_zones` to the answer of /status. */
void zone_report_add_json(json_t *root, const struct node *node);

#endif
