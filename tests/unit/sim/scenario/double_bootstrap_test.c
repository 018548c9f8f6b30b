/* sim/scenario/double_bootstrap: each plot with each profile. */
#include "base/os/log.h"
#include "harness/seeds.h"
#include "harness/test.h"
#include "sim/scenario/double_bootstrap.h"

static uint64_t failures_of(enum double_bootstrap_plot plot)
{
    const struct seeds seeds = seeds_of("REFOUNDING", seeds_count(DOUBLE_BOOTSTRAP_PROFILES, 100));
    uint64_t failures = 0;
    log_configure(seeds.count == 1 ? LOG_INFO : LOG_OFF, false);
    for (uint64_t seed = seeds.first; seed < seeds.first + seeds.count; seed++) {
        const enum double_bootstrap_profile profile =
            (enum double_bootstrap_profile)(seed % DOUBLE_BOOTSTRAP_PROFILES);
        struct violation violation = {0};
        seeds_announce(seed);
        double_bootstrap_run(seed, plot, profile, &violation);
        if (violation.found) {
            print_message("seed %llu, profile %d: %s\n", (unsigned long long)seed, (int)profile,
                          violation.reason);
            failures++;
        }
    }
    return failures;
}

TEST(emptied_founders_found_no_cluster_beside_members_that_joined_later)
{
    EXPECT(failures_of(DOUBLE_BOOTSTRAP_RESTART) == 0);
}

TEST(the_newer_of_two_clusters_refuses_writes_until_the_operator_keeps_one)
{
    EXPECT(failures_of(DOUBLE_BOOTSTRAP_MEETING) == 0);
}

TEST(nodes_that_may_not_found_a_cluster_wait_for_theirs)
{
    EXPECT(failures_of(DOUBLE_BOOTSTRAP_NEVER) == 0);
}

TEST(nodes_that_a_recovery_has_abandoned_stay_stopped)
{
    EXPECT(failures_of(DOUBLE_BOOTSTRAP_RECOVER) == 0);
}

TEST(leaderless_nodes_that_are_all_emptied_in_turn_end_in_one_cluster)
{
    EXPECT(failures_of(DOUBLE_BOOTSTRAP_RECREATE) == 0);
}

TEST(an_absent_member_blocks_a_new_cluster_until_it_answers_as_empty)
{
    EXPECT(failures_of(DOUBLE_BOOTSTRAP_ABSENT) == 0);
}

TEST(emptied_nodes_with_auto_join_all_join_the_recovered_cluster)
{
    EXPECT(failures_of(DOUBLE_BOOTSTRAP_RETURN) == 0);
}
