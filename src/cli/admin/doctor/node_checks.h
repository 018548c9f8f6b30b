/* The checks of `quorate doctor` that examine one node, mostly by its /metrics. */
#ifndef Q_CLI_ADMIN_DOCTOR_NODE_CHECKS_H
#define Q_CLI_ADMIN_DOCTOR_NODE_CHECKS_H

#include "cli/admin/doctor/findings.h"

/* Fetches the metrics of `node`, one of the `nodes` of /status, and checks them. */
void doctor_check_node(struct doctor *doctor, const json_t *nodes, const json_t *node);
/* Checks the node that runs the doctor, by its own /status and /metrics. */
void doctor_check_own_node(struct doctor *doctor, const json_t *status, const char *metrics);

#endif
