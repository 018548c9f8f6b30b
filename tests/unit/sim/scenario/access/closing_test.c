/* sim/scenario/access/closing: the scenario alone, for more seeds than whole runs could afford. */
#include "base/os/log.h"
#include "harness/seeds.h"
#include "harness/test.h"
#include "sim/scenario/access/closing.h"

TEST(members_agree_on_a_secret_that_no_stranger_has)
{
    const struct seeds seeds = seeds_of("CLOSING", seeds_count(4, 300));
    log_configure(seeds.count == 1 ? LOG_INFO : LOG_OFF, false);
    for (uint64_t seed = seeds.first; seed < seeds.first + seeds.count; seed++) {
        struct violation violation = {0};
        seeds_announce(seed);
        closing_run(seed, &violation);
        if (violation.found) {
            print_message("seed %llu: %s\n", (unsigned long long)seed, violation.reason);
        }
        EXPECT(!violation.found);
    }
}
