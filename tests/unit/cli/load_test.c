/* The arithmetic of the load generator; tests/e2e/tools/bench_test.py has it against servers. */
#include "cli/load/mix.h"
#include "cli/load/schedule.h"
#include "harness/test.h"

#include <math.h>

TEST(small_latencies_have_exact_quantiles)
{
    static struct latencies latencies;
    EXPECT(latencies_quantile_us(&latencies, 500) == 0);
    for (uint64_t us = 1; us <= 200; us++) {
        latencies_add(&latencies, us, 1);
    }
    EXPECT(latencies_quantile_us(&latencies, 500) == 100);
    EXPECT(latencies_quantile_us(&latencies, 990) == 198);
    EXPECT(latencies_quantile_us(&latencies, 999) == 200);
}

TEST(any_latency_is_rounded_up_by_at_most_one_part_in_128)
{
    static struct latencies latencies;
    for (unsigned bit = 0; bit < 64; bit++) {
        const uint64_t power = (uint64_t)1 << bit;
        const uint64_t values[] = {power - 1, power, power + power / 3};
        for (size_t i = 0; i < 3; i++) {
            memset(&latencies, 0, sizeof latencies);
            latencies_add(&latencies, values[i], 999);
            EXPECT(latencies_quantile_us(&latencies, 999) == values[i]); /* Not above the max. */
            latencies_add(&latencies, UINT64_MAX, 1);
            const uint64_t told = latencies_quantile_us(&latencies, 999);
            EXPECT(told >= values[i] && told - values[i] <= values[i] / 128);
            EXPECT(latencies_quantile_us(&latencies, 1000) == UINT64_MAX);
        }
    }
}

TEST(zipf_draws_each_rank_as_often_as_its_weight_says)
{
    enum { RANKS = 50, DRAWS = 2000000 };
    double seen[RANKS] = {0};
    struct prng prng;
    struct zipf zipf;
    prng_init(&prng, 1);
    zipf_init(&zipf, RANKS);
    for (int i = 0; i < DRAWS; i++) {
        const uint64_t rank = zipf_next(&zipf, &prng);
        EXPECT(rank < RANKS);
        seen[rank]++;
    }
    double sum = 0;
    for (int i = 0; i < RANKS; i++) {
        sum += pow(i + 1, -0.99);
    }
    for (int i = 0; i < RANKS; i++) {
        const double expected = DRAWS * pow(i + 1, -0.99) / sum;
        EXPECT(fabs(seen[i] - expected) < 4 * sqrt(expected));
    }
}

TEST(zipf_covers_one_key_and_the_most_keys)
{
    struct prng prng;
    struct zipf one;
    struct zipf most;
    prng_init(&prng, 2);
    zipf_init(&one, 1);
    zipf_init(&most, LOAD_KEYS_MAX);
    uint64_t largest = 0;
    for (int i = 0; i < 10000; i++) {
        EXPECT(zipf_next(&one, &prng) == 0);
        const uint64_t rank = zipf_next(&most, &prng);
        largest = rank > largest ? rank : largest;
    }
    EXPECT(largest > LOAD_KEYS_MAX / 2 && largest < LOAD_KEYS_MAX);
}

TEST(a_schedule_does_not_drift)
{
    struct schedule schedule = {.start_us = 7, .rate = 3, .next = 1};
    EXPECT(schedule_due_us(&schedule) == 7 + 333333);
    const uint64_t two_days_s = 172800; /* The longest warm-up and the longest run. */
    const uint64_t rates[] = {3, 70001, 100000000};
    for (size_t i = 0; i < 3; i++) {
        schedule.rate = rates[i];
        schedule.next = rates[i] * two_days_s;
        EXPECT(schedule_due_us(&schedule) == 7 + two_days_s * 1000000);
    }
}

TEST(requests_that_were_never_sent_count_with_the_time_they_waited)
{
    static struct latencies latencies;
    struct schedule schedule = {.rate = 10000, .next = 4000};
    EXPECT(schedule_give_up(&schedule, 1000000, 1500000, &latencies) == 6000);
    EXPECT(latencies.count == 6000 && latencies.max_us == 1100000);
    const uint64_t median_us = latencies_quantile_us(&latencies, 500);
    EXPECT(median_us >= 800000 && median_us < 808000);
    EXPECT(schedule_give_up(&schedule, 1000000, 1500000, &latencies) == 0);
}

static int count_reads_of_10000(uint64_t read_percent)
{
    const struct load_plan plan = {.key_count = 10, .read_percent = read_percent};
    struct mix mix;
    mix_init(&mix, &plan, 3);
    int reads = 0;
    for (int i = 0; i < 10000; i++) {
        reads += mix_next(&mix, 0).is_read;
    }
    mix_deinit(&mix);
    return reads;
}

TEST(a_mix_has_its_share_of_reads)
{
    EXPECT(count_reads_of_10000(0) == 0);
    EXPECT(abs(count_reads_of_10000(95) - 9500) < 80);
    EXPECT(count_reads_of_10000(100) == 10000);
}
