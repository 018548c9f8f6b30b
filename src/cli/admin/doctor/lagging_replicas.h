/* The check of `quorate doctor` for replicas that are catching up, which /status lists as
 * `refills`. */
#ifndef Q_CLI_ADMIN_DOCTOR_LAGGING_REPLICAS_H
#define Q_CLI_ADMIN_DOCTOR_LAGGING_REPLICAS_H

#include "cli/admin/doctor/findings.h"

/* Reports a failed snapshot transfer as an error. A catch-up that lasts long is an error too unless
 * the replica is new, because the shard counts on an existing replica for its fault tolerance. */
void doctor_check_lagging_replicas(struct doctor *doctor, const json_t *status);

#endif
