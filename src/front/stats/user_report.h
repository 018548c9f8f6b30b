/* Reports the usage of each user on this node (front/acl/usage.h), as metrics and as JSON. */
#ifndef Q_FRONT_STATS_USER_REPORT_H
#define Q_FRONT_STATS_USER_REPORT_H

#include "base/os/buf.h"

#include <jansson.h>

struct front;

/* Only the heaviest users have metrics, so that the number of series on a page is bounded. */
#define USER_METRICS_MAX 64

void user_report_print_metrics(struct buf *out, const struct front *front);
/* Returns a list of the users that have been connected, the heaviest first. The caller owns it. */
json_t *user_report_json(const struct front *front);

#endif
