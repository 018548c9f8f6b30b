/* The doctor's check that the last backup was not an incomplete one by an older tool. */
#ifndef Q_CLI_ADMIN_DOCTOR_BACKUP_H
#define Q_CLI_ADMIN_DOCTOR_BACKUP_H

/* The latest times of all nodes, in seconds since 1970; begins zeroed. */
struct doctor_backups {
    double complete_s;
    double without_functions_s;
    double without_users_s;
};

/* Adds one node's /metrics. */
void doctor_backup_collect(const char *metrics, struct doctor_backups *backups);
/* What is wrong, or NULL. */
const char *doctor_backup_problem(const struct doctor_backups *backups);

#endif
