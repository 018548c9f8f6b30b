/* Which of a node's metrics the doctor judges its disk and its load by. */
#include "cli/admin/doctor/load.h"
#include "harness/test.h"

#include <string.h>

#define TOTALS                                                                                     \
    "quorate_uptime_seconds 1000\n"                                                                \
    "quorate_turn_seconds_sum 900\n"                                                               \
    "quorate_log_write_seconds_bucket{le=\"0.001\"} 90\n"                                          \
    "quorate_log_write_seconds_bucket{le=\"+Inf\"} 100\n"                                          \
    "quorate_log_write_seconds_count 100\n"

TEST(totals_count_only_for_a_release_without_recent_figures)
{
    const struct doctor_load old = doctor_load_of(TOTALS);
    EXPECT(old.log_write_p99_s > 10 && old.busy_share > 0.89 &&
           strstr(old.period, "start") != NULL);
    const struct doctor_load now =
        doctor_load_of(TOTALS "quorate_recent_log_write_tail_seconds 0.25\n"
                              "quorate_recent_busy_ratio 0.5\n");
    EXPECT((int)(now.log_write_p99_s * 100) == 25 && (int)(now.busy_share * 100) == 50);
}

#define READS(all, missed)                                                                         \
    "quorate_recent_table_reads " #all "\nquorate_recent_table_capacity_misses " #missed "\n"

TEST(more_cache_is_advised_only_for_many_misses_that_are_a_large_share)
{
    EXPECT((int)(doctor_load_miss_share(READS(40000, 10000)) * 100) == 25);
    EXPECT(doctor_load_miss_share(READS(9999, 9999)) <= 0);
    EXPECT(doctor_load_miss_share(READS(1000000, 49000)) <= 0);
    EXPECT(doctor_load_miss_share(TOTALS) <= 0);
}

TEST_MAIN(CASE(more_cache_is_advised_only_for_many_misses_that_are_a_large_share),
          CASE(totals_count_only_for_a_release_without_recent_figures))
