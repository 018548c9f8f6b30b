/* sim/operator: the operator's runs alone, which in the debug preset are under the sanitizers. */
#include "base/os/log.h"
#include "harness/seeds.h"
#include "harness/test.h"
#include "sim/operator/operator.h"

/* Prints the seed's violation, if it has one. Adds its commands to `commands`. */
static bool is_clean(uint64_t seed, bool is_traced, uint64_t *commands)
{
    struct violation violation = {0};
    log_configure(is_traced ? LOG_INFO : LOG_OFF, false);
    seeds_announce(seed);
    *commands += operator_run(seed, is_traced, &violation).commands;
    if (violation.found) {
        print_message("seed %llu: %s: %s\n", (unsigned long long)seed, violation.checker,
                      violation.reason);
    }
    return !violation.found;
}

TEST(random_commands_and_failures_keep_the_invariants)
{
    const struct seeds seeds = seeds_of("OPERATOR", seeds_count(3, 100));
    uint64_t commands = 0;
    uint64_t failures = 0;
    for (uint64_t seed = seeds.first; seed < seeds.first + seeds.count; seed++) {
        failures += is_clean(seed, seeds.count == 1, &commands) ? 0 : 1;
    }
    EXPECT(failures == 0);
    EXPECT(commands >= seeds.count);
}

TEST(seeds_that_once_failed_keep_the_invariants)
{
    static const uint64_t seeds[] = {
        /* Emptied founders made a second cluster while the first was removing one of them. */
        9501107,
        9501748,
        /* An isolated node gave up the last replica of a leaderless shard. */
        9352515,
        /* New replicas waited for lost voters that their group had already replaced. */
        9622343,
        /* After `recover`, a retired replica's promise kept its node from leading. */
        9624455,
        /* A target kept a lost node that the group had dropped for an earlier, smaller one. */
        9712476,
        /* The operator went on replacing a joining node, though the error said to remove it. */
        9713620,
        /* A target without dead leavers dropped a live voter; kept a size no longer wanted. */
        9804290,
        9821702,
    };
    uint64_t commands = 0;
    for (size_t i = 0; i < sizeof seeds / sizeof seeds[0]; i++) {
        EXPECT(is_clean(seeds[i], false, &commands));
    }
}
