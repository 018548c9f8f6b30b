/* The check of `quorate doctor` for replicas that are catching up, which /status lists as
 * `refills`. */
#ifndef Q_CLI_ADMIN_DOCTOR_LAGGING_REPLICAS_H
#define Q_CLI_ADMIN_DOCTOR_LAGGING_REPLICAS_H

#include "cli/connect/cluster_client.h"

typedef void (*doctor_refill_fn)(void *context, int64_t node, bool is_wrong, const char *text);

/* Reports a failed snapshot as an error, and also a lasting catch-up of a replica that is not new,
 * because its shard relies on that replica. */
void doctor_check_lagging_replicas(const json_t *status, doctor_refill_fn report, void *context);

#endif
