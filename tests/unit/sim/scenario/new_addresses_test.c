/* sim/scenario/new_addresses: the scenario alone, for more seeds than whole runs could afford. */
#include "base/os/log.h"
#include "harness/test.h"
#include "sim/scenario/new_addresses.h"

#include <stdio.h>

#define SEEDS 160

TEST(moved_nodes_find_each_other_in_the_first_seeds)
{
    log_configure(LOG_OFF, false);
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct violation violation = {0};
        new_addresses_check(seed, &violation);
        if (violation.found) {
            print_message("seed %llu: %s\n", (unsigned long long)seed, violation.reason);
        }
        EXPECT(!violation.found);
    }
}
