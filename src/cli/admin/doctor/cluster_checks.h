/* The checks of `quorate doctor` that examine the whole cluster, by one node's /status. */
#ifndef Q_CLI_ADMIN_DOCTOR_CLUSTER_CHECKS_H
#define Q_CLI_ADMIN_DOCTOR_CLUSTER_CHECKS_H

#include "cli/admin/doctor/findings.h"

/* Adds to `status` the leaders that it learns from other nodes. */
void doctor_check_cluster(struct doctor *doctor, json_t *status);

#endif
