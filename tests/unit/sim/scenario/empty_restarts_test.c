/* sim/scenario/empty_restarts: the scenario alone, for more seeds than whole runs could afford. */
#include "base/os/log.h"
#include "harness/seeds.h"
#include "harness/test.h"
#include "sim/scenario/empty_restarts.h"

TEST(clusters_become_whole_again_after_empty_restarts)
{
    const struct seeds seeds = seeds_of("RESTARTS", seeds_count(4, 100));
    uint64_t rebuilds = 0;
    uint64_t failures = 0;
    log_configure(seeds.count == 1 ? LOG_INFO : LOG_OFF, false);
    for (uint64_t seed = seeds.first; seed < seeds.first + seeds.count; seed++) {
        struct violation violation = {0};
        seeds_announce(seed);
        rebuilds += empty_restarts_run(seed, &violation);
        if (violation.found) {
            print_message("seed %llu: %s\n", (unsigned long long)seed, violation.reason);
            failures++;
        }
    }
    print_message("%llu rebuilds\n", (unsigned long long)rebuilds);
    EXPECT(failures == 0);
    EXPECT(rebuilds > 0 || seeds.count == 1);
}

/* An old disk returns to an address that a replica needs, and its writes never become stable. */
TEST(a_removed_node_frees_the_address_that_its_handover_waits_for)
{
    static const uint64_t seeds[] = {95000252, 95000657, 95000744};
    log_configure(LOG_OFF, false);
    for (size_t i = 0; i < sizeof seeds / sizeof seeds[0]; i++) {
        struct violation violation = {0};
        seeds_announce(seeds[i]);
        (void)empty_restarts_run(seeds[i], &violation);
        EXPECT(!violation.found);
    }
}
