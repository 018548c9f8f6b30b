#include "cli/admin/doctor_backup.h"

#include "cli/metrics_page.h"

#define PROBLEM(what)                                                                              \
    "the last backup lacks the " what                                                              \
    ", because an older `quorate backup` took it, and does not count as a good backup: upgrade "   \
    "the program on that machine, and take a new one"

void doctor_backup_collect(const char *metrics, struct doctor_backups *backups)
{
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
