/* What `quorate doctor` says of the replicas that /status lists as not current. */
#ifndef Q_CLI_ADMIN_DOCTOR_LAGGING_REPLICAS_H
#define Q_CLI_ADMIN_DOCTOR_LAGGING_REPLICAS_H

#include "cli/connect/cluster_client.h"

typedef void (*doctor_refill_fn)(void *context, int64_t node, bool is_wrong, const char *text);

/* A failed snapshot is wrong. So is a lasting refill of a replica that its shard counts on. */
void doctor_check_lagging_replicas(const json_t *status, doctor_refill_fn report, void *context);

#endif
