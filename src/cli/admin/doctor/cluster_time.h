/* Checks of `quorate doctor` on a node's cluster time and on the clocks of its shards. */
#ifndef Q_CLI_ADMIN_DOCTOR_CLUSTER_TIME_H
#define Q_CLI_ADMIN_DOCTOR_CLUSTER_TIME_H

#include "cli/admin/doctor/findings.h"

/* Adds the findings about `node` that follow from `page`, the text of its /metrics. */
void doctor_time_check(struct doctor *doctor, int64_t node, const char *page);

#endif
