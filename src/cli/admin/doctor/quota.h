/* The checks `quota` and `eviction` of `quorate doctor`: keyspaces that refuse writes at their
 * quota, and queues that an eviction policy could delete. */
#ifndef Q_CLI_ADMIN_DOCTOR_QUOTA_H
#define Q_CLI_ADMIN_DOCTOR_QUOTA_H

#include "cli/connect/cluster_client.h"

enum doctor_quota_finding {
    DOCTOR_QUOTA_REACHED,  /* The keyspace refuses writes. */
    DOCTOR_QUEUE_AT_RISK,  /* The keyspace may evict any key, and seems to hold a queue. */
    DOCTOR_QUEUE_UNCERTAIN /* The search for consumer groups did not cover the keyspace. */
};

typedef void (*doctor_quota_fn)(void *context, enum doctor_quota_finding kind, const char *text);

/* Checks what one node knows. `page` is the text of its /metrics. */
void doctor_quota_check_node(const char *page, doctor_quota_fn report, void *context);
/* Searches each keyspace that has an allkeys- policy for a stream with a consumer group, for at
 * most 2 s each. `status` is the answer of /status. */
void doctor_quota_check_groups(const struct cluster_client *client,
                               const json_t *status,
                               doctor_quota_fn report,
                               void *context);

#endif
