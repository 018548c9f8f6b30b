/* Checks of `quorate doctor` for bootstrap errors: other clusters that have the same nodes, and a
 * --cluster list that is ignored. Every finding is an error, never a mere note. */
#ifndef Q_CLI_ADMIN_DOCTOR_BOOTSTRAP_H
#define Q_CLI_ADMIN_DOCTOR_BOOTSTRAP_H

#include "cli/admin/doctor/findings.h"

/* Whether a node's /metrics show that its /status has something for doctor_bootstrap_check. */
bool doctor_bootstrap_is_suspect(const char *metrics);
/* Adds the findings that follow from a node's status document. */
void doctor_bootstrap_check(struct doctor *doctor, int64_t node, const json_t *status);

#endif
