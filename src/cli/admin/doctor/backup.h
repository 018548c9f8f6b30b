/* The check of `quorate doctor` that no log archive lags. */
#ifndef Q_CLI_ADMIN_DOCTOR_BACKUP_H
#define Q_CLI_ADMIN_DOCTOR_BACKUP_H

#include <stdbool.h>
#include <stddef.h>

/* Must be zeroed at first. */
struct doctor_backups {
    /* The archive that lags most, and its lag. Each node reports its worst archive, and the
     * smallest of those lags is used, because a node that is cut off reports too large a lag. */
    char archive[64];
    double archive_lag_s;
};

/* Adds one node's /metrics. */
void doctor_backup_collect(const char *metrics, struct doctor_backups *backups);
/* Returns whether an archive lags too much. If so, `text` describes the problem. */
bool doctor_archive_problem(const struct doctor_backups *backups, char *text, size_t size);

#endif
