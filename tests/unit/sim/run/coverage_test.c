/* sim/run/coverage: what a campaign counts, and what it calls a gap. */
#include "harness/test.h"
#include "sim/run/coverage.h"

/* A seed that reaches all marks and in which every class happens twice. */
static struct seed_coverage full_seed(void)
{
    struct seed_coverage seed = {0};
    for (size_t i = 0; i < MARK_COUNT; i++) {
        seed.marks[i] = true;
    }
    for (size_t i = 0; i < FAULT_CLASSES; i++) {
        seed.faults[i] = 2;
    }
    return seed;
}

TEST(seeds_that_reach_a_mark_and_all_times_a_fault_happened_are_counted)
{
    struct coverage coverage = {0};
    struct seed_coverage seed = full_seed();
    coverage_add(&coverage, &seed);
    seed.marks[MARK_RAFT_CONFLICT] = false;
    seed.faults[FAULT_KILL] = 0;
    coverage_add(&coverage, &seed);
    EXPECT(coverage.seeds == 2);
    EXPECT(coverage.mark_seeds[MARK_RAFT_CONFLICT] == 1);
    EXPECT(coverage.mark_seeds[MARK_RAFT_CHECK_QUORUM] == 2);
    EXPECT(coverage.fault_seeds[FAULT_KILL] == 1);
    EXPECT(coverage.faults[FAULT_KILL] == 2);
    EXPECT(coverage.fault_seeds[FAULT_POWER] == 2);
    EXPECT(coverage.faults[FAULT_POWER] == 4);
}

TEST(a_campaign_that_reached_everything_is_complete)
{
    struct coverage coverage = {0};
    const struct seed_coverage seed = full_seed();
    coverage_add(&coverage, &seed);
    EXPECT(coverage_check(&coverage));
}

TEST(one_mark_that_no_seed_reached_is_a_gap)
{
    struct coverage coverage = {0};
    struct seed_coverage seed = full_seed();
    seed.marks[MARK_COUNT - 1] = false;
    for (int i = 0; i < 10; i++) {
        coverage_add(&coverage, &seed);
    }
    EXPECT(!coverage_check(&coverage));
    seed.marks[MARK_COUNT - 1] = true;
    coverage_add(&coverage, &seed); /* One in eleven is enough. */
    EXPECT(coverage_check(&coverage));
}

/* Whether a class that happened in so many of 1,000 seeds is enough. */
static bool is_enough(enum fault_class class, uint32_t seeds)
{
    struct coverage coverage = {0};
    for (uint32_t i = 0; i < 1000; i++) {
        struct seed_coverage seed = full_seed();
        seed.faults[class] = i < seeds;
        coverage_add(&coverage, &seed);
    }
    return coverage_check(&coverage);
}

TEST(a_class_of_faults_must_happen_in_a_fifth_of_the_seeds)
{
    EXPECT(is_enough(FAULT_KILL, 1000) && is_enough(FAULT_KILL, 200));
    EXPECT(!is_enough(FAULT_KILL, 199) && !is_enough(FAULT_KILL, 0));
    EXPECT(is_enough(FAULT_ROT, 150) && !is_enough(FAULT_ROT, 149));
    EXPECT(is_enough(FAULT_SILENT, 40) && !is_enough(FAULT_SILENT, 39));
}

TEST(every_pair_of_features_is_required_except_the_two_protocols)
{
    const feature_set all = (1U << FEATURE_COUNT) - 1;
    struct coverage coverage = {0};
    struct seed_coverage seed = {0};
    feature_pairs_add(&seed.pairs, all & ~(1U << FEATURE_RESP2));
    feature_pairs_add(&seed.pairs, all & ~(1U << FEATURE_RESP3 | 1U << FEATURE_USER));
    coverage_add(&coverage, &seed);
    EXPECT(!pair_counts_check(&coverage.pairs));
    feature_pairs_add(&seed.pairs, 1U << FEATURE_RESP2 | 1U << FEATURE_USER);
    coverage_add(&coverage, &seed);
    EXPECT(pair_counts_check(&coverage.pairs));
    EXPECT(coverage.pairs.seeds[FEATURE_RESP2][FEATURE_USER] == 1);
    EXPECT(coverage.pairs.seeds[FEATURE_MULTI][FEATURE_USER] == 2);
}
