/* sim/scenario/apply_backlog: the scenario alone, for more seeds than whole runs could afford. */
#include "base/os/log.h"
#include "harness/seeds.h"
#include "harness/test.h"
#include "sim/scenario/apply_backlog.h"

TEST(a_replica_is_relied_on_only_once_it_has_applied_its_backlog)
{
    const struct seeds seeds = seeds_of("APPLY_BACKLOG", seeds_count(3, 200));
    log_configure(seeds.count == 1 ? LOG_INFO : LOG_OFF, false);
    for (uint64_t seed = seeds.first; seed < seeds.first + seeds.count; seed++) {
        struct violation violation = {0};
        seeds_announce(seed);
        apply_backlog_run(seed, &violation);
        if (violation.found) {
            print_message("seed %llu: %s\n", (unsigned long long)seed, violation.reason);
        }
        EXPECT(!violation.found);
    }
}
