/* The check of `quorate doctor` that no log archive lags. */
#ifndef Q_CLI_ADMIN_DOCTOR_BACKUP_H
#define Q_CLI_ADMIN_DOCTOR_BACKUP_H

#include "cli/admin/doctor/findings.h"

/* Adds one node's /metrics. */
void doctor_backup_collect(struct doctor *doctor, const char *metrics);
/* Reports an archive that lags too much. */
void doctor_check_archive(struct doctor *doctor);

#endif
