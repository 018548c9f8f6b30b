/* A node's lossy links to its peers, for the doctor's check `links`. */
#ifndef Q_CLI_ADMIN_DOCTOR_LINKS_H
#define Q_CLI_ADMIN_DOCTOR_LINKS_H

#include "cli/admin/doctor/findings.h"

/* Adds the finding, if any, that follows from the text of the node's /metrics. */
void doctor_links_check(struct doctor *doctor, int64_t node, const char *metrics);

#endif
