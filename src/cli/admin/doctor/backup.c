#include "cli/admin/doctor/backup.h"

#include "cli/connect/metrics_page.h"

#include <stdio.h>

/* The same threshold as in packaging/alerts.yml. */
#define ARCHIVE_LAG_MAX_S 60

#define PROBLEM(what)                                                                              \
    "the last backup lacks the " what                                                              \
    ", because an older `quorate backup` took it, and does not count as a good backup: upgrade "   \
    "the program on that machine, and take a new one"

static void collect_archives(struct bytes page, struct doctor_backups *backups)
{
    struct bytes name = bytes_of_text("");
    double lag_s = 0;
    struct metrics_line line;
    while (metrics_next(&page, &line)) {
        if (bytes_equal(line.name, bytes_of_text("quorate_archive_lag_seconds")) &&
            line.value >= lag_s) {
            name = metrics_label(&line, "archive");
            lag_s = line.value;
        }
    }
    if (name.size > 0 && (backups->archive[0] == '\0' || lag_s < backups->archive_lag_s)) {
        (void)snprintf(backups->archive, sizeof backups->archive, "%.*s", (int)name.size,
                       (const char *)name.data);
        backups->archive_lag_s = lag_s;
    }
}

void doctor_backup_collect(const char *metrics, struct doctor_backups *backups)
{
    collect_archives(bytes_of_text(metrics), backups);
    struct bytes page = bytes_of_text(metrics);
    struct metrics_line line;
    while (metrics_next(&page, &line)) {
        double *latest = NULL;
        if (bytes_equal(line.name, bytes_of_text("quorate_backup_timestamp_seconds"))) {
            latest = &backups->complete_s;
        } else if (bytes_equal(line.name,
                               bytes_of_text("quorate_backup_incomplete_timestamp_seconds"))) {
            const bool is_of_users = bytes_equal_word(metrics_label(&line, "lacks"), "USERS");
            latest = is_of_users ? &backups->without_users_s : &backups->without_functions_s;
        }
        if (latest != NULL && line.value > *latest) {
            *latest = line.value;
        }
    }
}

const char *doctor_backup_problem(const struct doctor_backups *backups)
{
    const bool lacks_users = backups->without_users_s > backups->complete_s;
    if (backups->without_functions_s > backups->complete_s) {
        return lacks_users ? PROBLEM("functions and users") : PROBLEM("functions");
    }
    return lacks_users ? PROBLEM("users") : NULL;
}

bool doctor_archive_problem(const struct doctor_backups *backups, char *text, size_t size)
{
    (void)snprintf(text, size,
                   "archive %s cannot restore the last %.0f s: see the log of `quorate backup "
                   "--follow`, or retire it with DELETE /v1/cluster/archives/%s",
                   backups->archive, backups->archive_lag_s, backups->archive);
    return backups->archive_lag_s > ARCHIVE_LAG_MAX_S;
}
