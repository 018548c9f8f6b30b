/* The check of `quorate doctor` that no log archive lags. */
#include "cli/admin/doctor/checks.h"
#include "cli/connect/metrics_page.h"

/* The same threshold as in packaging/alerts.yml. */
#define ARCHIVE_LAG_MAX_S 60

void doctor_backup_collect(struct doctor *doctor, const char *metrics)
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
    if (name.size > 0 && (doctor->archive[0] == '\0' || lag_s < doctor->archive_lag_s)) {
        bytes_to_text(name, doctor->archive, sizeof doctor->archive);
        doctor->archive_lag_s = lag_s;
    }
}

void doctor_check_archive(struct doctor *doctor)
{
    if (doctor->archive_lag_s > ARCHIVE_LAG_MAX_S) {
        doctor_find(doctor, 0, "archive", DOCTOR_WRONG,
                    "archive %s cannot restore the last %.0f s: see the log of `quorate backup "
                    "--follow`, or retire it with DELETE /v1/cluster/archives/%s",
                    doctor->archive, doctor->archive_lag_s, doctor->archive);
    }
}
