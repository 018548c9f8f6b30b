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

TEST(recent_figures_count_and_not_the_totals)
{
    const struct doctor_load now =
        doctor_load_of(TOTALS "quorate_recent_log_write_tail_seconds 0.25\n"
                              "quorate_recent_busy_ratio 0.5\n");
    EXPECT((int)(now.log_write_p99_s * 100) == 25 && (int)(now.busy_share * 100) == 50);
}

#define CACHE(ratio, needed, active)                                                               \
    "quorate_data_in_memory_ratio " #ratio "\nquorate_table_max_bytes 104857600\n"                 \
    "quorate_table_needed_bytes " #needed "\nquorate_memory_budget_needed_bytes 2000000000\n"      \
    "quorate_preload_active " #active "\n"

TEST(a_budget_is_advised_only_for_data_that_does_not_fit)
{
    struct doctor_cache cache;
    doctor_load_check_cache(CACHE(0.079, 1500000000, 0), &cache);
    EXPECT(cache.is_too_small);
    EXPECT(strstr(cache.text, "7 % of its data") == cache.text &&
           strstr(cache.text, "--memory to 1920M") != NULL);
    doctor_load_check_cache(CACHE(0.079, 1500000000, 0) "quorate_table_budget_bytes 6e9\n", &cache);
    EXPECT(cache.is_too_small && strstr(cache.text, "free memory") != NULL &&
           strstr(cache.text, "raise") == NULL);
    doctor_load_check_cache(CACHE(0.079, 1500000000, 1), &cache);
    EXPECT(!cache.is_too_small);
    doctor_load_check_cache(CACHE(1, 110000000, 0), &cache);
    EXPECT(!cache.is_too_small);
    doctor_load_check_cache(CACHE(0.999, 1000, 0), &cache);
    EXPECT(!cache.is_too_small);
    EXPECT(strcmp(cache.text, "99 % of its data is in memory, and the rest would fit") == 0);
}

static bool names_maxmemory(const char *metrics)
{
    struct doctor_cache cache;
    doctor_load_check_cache(metrics, &cache);
    return strstr(cache.text, "maxmemory") != NULL &&
           strstr(cache.text, "keyspace alter NAME --quota SIZE --eviction POLICY`") != NULL;
}

#define LIMITS(budget, maxmemory)                                                                  \
    "quorate_table_budget_bytes " #budget "\nquorate_table_maxmemory_bytes " #maxmemory "\n"

TEST(maxmemory_is_named_only_if_it_is_what_keeps_data_out_of_memory)
{
    EXPECT(names_maxmemory(CACHE(0.5, 2e8, 0) LIMITS(6e9, 1e8)));
    EXPECT(names_maxmemory(CACHE(0.01, 9e9, 0) LIMITS(6e9, 1e8)));
    EXPECT(!names_maxmemory(CACHE(1, 1e6, 0) LIMITS(6e9, 1e8)));
    EXPECT(!names_maxmemory(CACHE(0.5, 2e8, 0) LIMITS(6e9, 0)));
    EXPECT(!names_maxmemory(CACHE(0.5, 2e8, 0) LIMITS(6e9, 1e9)));
    EXPECT(!names_maxmemory(CACHE(0.5, 2e8, 0) LIMITS(1e8, 1.5e8)));
}

TEST(a_hard_limit_is_named_only_if_it_is_what_keeps_data_out_of_memory)
{
    struct doctor_cache cache;
    doctor_load_check_cache(
        CACHE(0.5, 209715200, 0) "quorate_table_budget_bytes 6e9\n"
                                 "quorate_table_allowed_bytes{limit=\"data_size\"} 104857600\n",
        &cache);
    EXPECT(strstr(cache.text, "ulimit -d allows its cache 100 MiB; raise that limit by 208") !=
           NULL);
    doctor_load_check_cache(
        CACHE(0.5, 209715200, 0) "quorate_table_budget_bytes 104857600\n"
                                 "quorate_table_allowed_bytes{limit=\"commit\"} 150000000\n",
        &cache);
    EXPECT(strstr(cache.text, "raise --memory") != NULL);
}

TEST(an_unreadable_limit_and_much_swap_are_reported)
{
    char text[256];
    EXPECT(!doctor_load_check_limits(TOTALS, text, sizeof text));
    EXPECT(doctor_load_check_limits("quorate_memory_unreadable{file=\"/proc/meminfo\"} 1\n", text,
                                    sizeof text));
    EXPECT(strstr(text, "it cannot read /proc/meminfo, so") == text);
    EXPECT(!doctor_load_check_swap(TOTALS, text, sizeof text));
    EXPECT(!doctor_load_check_swap("quorate_memory_swapped_bytes 1048576\n", text, sizeof text));
    EXPECT(doctor_load_check_swap("quorate_memory_swapped_bytes 104857600\n", text, sizeof text));
    EXPECT(strstr(text, "100 MiB of its memory are in swap") == text);
}
