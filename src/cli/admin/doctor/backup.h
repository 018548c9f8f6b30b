/* Checks of `quorate doctor` on backups: the last backup must not lack functions or users, as
 * happens when an older tool takes it, and no log archive may lag. */
#ifndef Q_CLI_ADMIN_DOCTOR_BACKUP_H
#define Q_CLI_ADMIN_DOCTOR_BACKUP_H

#include <stdbool.h>
#include <stddef.h>

/* The times of the latest complete and incomplete backups that any node reports, in seconds since
 * 1970. Must be zeroed at first. */
struct doctor_backups {
    double complete_s;
    double without_functions_s;
    double without_users_s;
    /* The archive that lags most, and its lag. Each node reports its worst archive, and the
     * smallest of those lags is used, because a node that is cut off reports too large a lag. */
    char archive[64];
    double archive_lag_s;
};

/* Adds one node's /metrics. */
void doctor_backup_collect(const char *metrics, struct doctor_backups *backups);
/* Returns a description of what the last backup lacks, or NULL. */
const char *doctor_backup_problem(const struct doctor_backups *backups);
/* Returns whether an archive lags too much. If so, `text` describes the problem. */
bool doctor_archive_problem(const struct doctor_backups *backups, char *text, size_t size);

#endif
