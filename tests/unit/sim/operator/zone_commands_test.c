/* sim/operator in two zones: the runs alone, for more seeds than whole runs could afford. */
#include "base/os/log.h"
#include "harness/seeds.h"
#include "harness/test.h"
#include "sim/operator/operator.h"

typedef struct operator_result (*run_fn)(uint64_t seed, bool is_verbose, struct violation *);

static size_t count_failures(run_fn run, struct seeds seeds)
{
    size_t failed = 0;
    log_configure(seeds.count == 1 ? LOG_INFO : LOG_OFF, false);
    for (uint64_t seed = seeds.first; seed < seeds.first + seeds.count; seed++) {
        struct violation violation = {0};
        seeds_announce(seed);
        (void)run(seed, seeds.count == 1, &violation);
        if (violation.found) {
            print_message("seed %llu: %s: %s\n", (unsigned long long)seed, violation.checker,
                          violation.reason);
            failed++;
        }
    }
    return failed;
}

TEST(no_command_or_failure_lets_one_zone_commit_alone)
{
    EXPECT(count_failures(operator_run_in_zones, seeds_of("SPAN_ZONES", seeds_count(2, 150))) == 0);
}

TEST(a_failover_loses_no_write_unless_it_says_so)
{
    EXPECT(count_failures(operator_run_failovers, seeds_of("FAILOVER", seeds_count(3, 300))) == 0);
}
