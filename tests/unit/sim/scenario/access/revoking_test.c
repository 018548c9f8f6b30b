/* sim/scenario/access/revoking: the scenario alone, for more seeds than whole runs could afford. */
#include "base/os/log.h"
#include "harness/seeds.h"
#include "harness/test.h"
#include "sim/scenario/access/revoking.h"

TEST(no_stale_node_serves_a_user_who_has_lost_its_rights)
{
    const struct seeds seeds = seeds_of("REVOKING", seeds_count(4, 300));
    log_configure(seeds.count == 1 ? LOG_INFO : LOG_OFF, false);
    for (uint64_t seed = seeds.first; seed < seeds.first + seeds.count; seed++) {
        struct violation violation = {0};
        seeds_announce(seed);
        revoking_run(seed, &violation);
        if (violation.found) {
            print_message("seed %llu: %s\n", (unsigned long long)seed, violation.reason);
        }
        EXPECT(!violation.found);
    }
}

/* In these seeds, group 0's new leader has logged the change but not applied it. */
TEST(a_new_leader_of_the_map_takes_no_write_with_the_old_rights)
{
    static const uint64_t SEEDS[] = {15, 40};
    log_configure(LOG_OFF, false);
    for (size_t i = 0; i < sizeof SEEDS / sizeof *SEEDS; i++) {
        struct violation violation = {0};
        revoking_run(SEEDS[i], &violation);
        EXPECT(!violation.found);
    }
}
