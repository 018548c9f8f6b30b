/* sim/scenario/departures: the scenario alone, for more seeds than whole runs could afford. */
#include "base/os/log.h"
#include "harness/seeds.h"
#include "harness/test.h"
#include "sim/scenario/departures.h"

TEST(lost_writes_block_nobody_and_a_returning_replica_revives_no_key)
{
    const struct seeds seeds = seeds_of("DEPARTURES", seeds_count(8, 200));
    log_configure(seeds.count == 1 ? LOG_INFO : LOG_OFF, false);
    for (uint64_t seed = seeds.first; seed < seeds.first + seeds.count; seed++) {
        struct violation violation = {0};
        seeds_announce(seed);
        departures_run(seed, &violation);
        if (violation.found) {
            print_message("seed %llu: %s\n", (unsigned long long)seed, violation.reason);
        }
        EXPECT(!violation.found);
    }
}
