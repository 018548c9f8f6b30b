/* sim/operator/growth: the runs alone, which in the debug preset are under the sanitizers. */
#include "base/os/log.h"
#include "harness/seeds.h"
#include "harness/test.h"
#include "sim/operator/growth.h"

TEST(a_cluster_that_has_grown_survives_the_loss_of_its_first_disks)
{
    const struct seeds seeds = seeds_of("GROWTH", seeds_count(4, 100));
    log_configure(LOG_OFF, false);
    for (uint64_t seed = seeds.first; seed < seeds.first + seeds.count; seed++) {
        struct violation violation = {0};
        seeds_announce(seed);
        (seeds.count == 1 ? growth_trace : growth_run)(seed, &violation);
        if (violation.found) {
            print_message("seed %llu: %s: %s\n", (unsigned long long)seed, violation.checker,
                          violation.reason);
        }
        EXPECT(!violation.found);
    }
}
