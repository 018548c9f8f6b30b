/* sim/operator: the operator's runs alone, which in the debug preset are under the sanitizers. */
#include "base/os/log.h"
#include "harness/seeds.h"
#include "harness/test.h"
#include "sim/operator/operator.h"

TEST(random_commands_and_failures_keep_the_invariants)
{
    const struct seeds seeds = seeds_of("OPERATOR", seeds_count(3, 100));
    uint64_t commands = 0;
    uint64_t failures = 0;
    log_configure(seeds.count == 1 ? LOG_INFO : LOG_OFF, false);
    for (uint64_t seed = seeds.first; seed < seeds.first + seeds.count; seed++) {
        struct violation violation = {0};
        seeds_announce(seed);
        commands += operator_run(seed, seeds.count == 1, &violation).commands;
        if (violation.found) {
            print_message("seed %llu: %s: %s\n", (unsigned long long)seed, violation.checker,
                          violation.reason);
            failures++;
        }
    }
    EXPECT(failures == 0);
    EXPECT(commands >= seeds.count);
}

TEST_MAIN(CASE(random_commands_and_failures_keep_the_invariants))
