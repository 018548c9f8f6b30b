/* sim/operator in two zones: the runs alone, for more seeds than whole runs could afford. */
#include "base/os/log.h"
#include "harness/seeds.h"
#include "harness/test.h"
#include "sim/operator/operator.h"

TEST(no_command_or_failure_lets_one_zone_commit_alone)
{
    const struct seeds seeds = seeds_of("SPAN_ZONES", seeds_count(2, 150));
    size_t failed = 0;
    log_configure(seeds.count == 1 ? LOG_INFO : LOG_OFF, false);
    for (uint64_t seed = seeds.first; seed < seeds.first + seeds.count; seed++) {
        struct violation violation = {0};
        seeds_announce(seed);
        (void)operator_run_in_zones(seed, seeds.count == 1, &violation);
        if (violation.found) {
            print_message("seed %llu: %s: %s\n", (unsigned long long)seed, violation.checker,
                          violation.reason);
            failed++;
        }
    }
    EXPECT(failed == 0);
}
