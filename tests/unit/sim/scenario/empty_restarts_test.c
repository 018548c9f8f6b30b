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
