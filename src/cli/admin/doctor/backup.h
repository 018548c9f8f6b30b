/* The doctor's checks that no older tool took the last backup, and that no archive lags. */
#ifndef Q_CLI_ADMIN_DOCTOR_BACKUP_H
#define Q_CLI_ADMIN_DOCTOR_BACKUP_H

#include <stdbool.h>
#include <stddef.h>

/* The latest times of all nodes, in seconds since 1970; begins zeroed. */
struct doctor_backups {
    double complete_s;
    double without_functions_s;
    double without_users_s;
    /* The archive that lags most, at the node where that lag is least: others may be cut off. */
    char archive[64];
    double archive_lag_s;
};

/* Adds one node's /metrics. */
void doctor_backup_collect(const char *metrics, struct doctor_backups *backups);
/* What is wrong, or NULL. */
const char *doctor_backup_problem(const struct doctor_backups *backups);
/* False if no archive lags. */
bool doctor_archive_problem(const struct doctor_backups *backups, char *text, size_t size);

#endif
