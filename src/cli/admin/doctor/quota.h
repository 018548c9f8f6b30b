/* The checks `quota` and `eviction` of `quorate doctor`: keyspaces that refuse writes at their
 * quota, and queues that an eviction policy could delete. */
#ifndef Q_CLI_ADMIN_DOCTOR_QUOTA_H
#define Q_CLI_ADMIN_DOCTOR_QUOTA_H

#include "cli/admin/doctor/findings.h"

/* Checks what one node knows. `page` is the text of its /metrics. */
void doctor_quota_check_node(struct doctor *doctor, int64_t node, const char *page);
/* Searches each keyspace that has an allkeys- policy for a stream with a consumer group, for at
 * most 2 s each. `status` is the answer of /status. */
void doctor_quota_check_groups(struct doctor *doctor, const json_t *status);

#endif
