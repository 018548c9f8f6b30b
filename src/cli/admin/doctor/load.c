#include "cli/admin/doctor/load.h"

#include "cli/connect/metrics_page.h"

/* The work of a start would dominate a shorter time. */
#define UPTIME_S_MIN 60
/* Fewer misses in five minutes, or a smaller share of the reads, cost too little time to mention.
 */
#define MISSES_MIN     10000
#define MISS_SHARE_MIN 0.05

/* -1 if the page lacks it. */
static double value_of(struct bytes page, const char *name)
{
    struct metrics_line line;
    while (metrics_next(&page, &line)) {
        if (bytes_equal(line.name, bytes_of_text(name))) {
            return line.value;
        }
    }
    return -1;
}

/* The upper bound of the histogram's bucket that holds the 99th percentile. */
static double total_p99_s(struct bytes page)
{
    const double count = value_of(page, "quorate_log_write_seconds_count");
    struct metrics_line line;
    while (count > 0 && metrics_next(&page, &line)) {
        if (bytes_equal(line.name, bytes_of_text("quorate_log_write_seconds_bucket")) &&
            line.value >= count * 0.99) {
            return metrics_label_number(&line, "le");
        }
    }
    return 0;
}

double doctor_load_miss_share(const char *metrics)
{
    const double misses = value_of(bytes_of_text(metrics), "quorate_recent_table_capacity_misses");
    const double reads = value_of(bytes_of_text(metrics), "quorate_recent_table_reads");
    return misses >= MISSES_MIN && misses >= reads * MISS_SHARE_MIN ? misses / reads : 0;
}

struct doctor_load doctor_load_of(const char *metrics)
{
    const struct bytes page = bytes_of_text(metrics);
    const double up_s = value_of(page, "quorate_uptime_seconds");
    const double recent_s = value_of(page, "quorate_recent_log_write_tail_seconds");
    if (recent_s < 0) {
        const double busy_s = value_of(page, "quorate_turn_seconds_sum");
        return (struct doctor_load){"since the start", total_p99_s(page),
                                    up_s >= UPTIME_S_MIN ? busy_s / up_s : 0};
    }
    return (struct doctor_load){"in the last five minutes", recent_s,
                                up_s >= UPTIME_S_MIN ? value_of(page, "quorate_recent_busy_ratio")
                                                     : 0};
}
