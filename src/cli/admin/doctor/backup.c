#include "cli/admin/doctor/backup.h"

#include "cli/connect/metrics_page.h"

#include <stdio.h>

/* The same threshold as in packaging/alerts.yml. */
#define ARCHIVE_LAG_MAX_S 60

void doctor_backup_collect(const char *metrics, struct doctor_backups *backups)
{
    struct bytes page = bytes_of_text(metrics);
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

bool doctor_archive_problem(const struct doctor_backups *backups, char *text, size_t size)
{
    (void)snprintf(text, size,
                   "archive %s cannot restore the last %.0f s: see the log of `quorate backup "
                   "--follow`, or retire it with DELETE /v1/cluster/archives/%s",
                   backups->archive, backups->archive_lag_s, backups->archive);
    return backups->archive_lag_s > ARCHIVE_LAG_MAX_S;
}
