/* sim/scenario/split_brain: the scenario alone, for more seeds than whole runs could afford. */
#include "base/os/log.h"
#include "harness/test.h"
#include "sim/scenario/split_brain.h"

#include <stdio.h>

TEST(no_second_cluster_is_founded_in_the_first_seeds)
{
    log_configure(LOG_OFF, false);
    for (uint64_t seed = 1; seed <= 200; seed++) {
        struct violation violation = {0};
        split_brain_check(seed, &violation);
        if (violation.found) {
            print_message("seed %llu: %s\n", (unsigned long long)seed, violation.reason);
        }
        EXPECT(!violation.found);
    }
}
