/* sim/scenario/returning_masters: the scenario alone, for more seeds than whole runs could afford.
 */
#include "base/os/log.h"
#include "harness/seeds.h"
#include "harness/test.h"
#include "sim/scenario/returning_masters.h"

TEST(all_nodes_name_the_same_masters_and_move_them_only_for_balance)
{
    const struct seeds seeds = seeds_of("RETURNING_MASTERS", seeds_count(3, 200));
    log_configure(seeds.count == 1 ? LOG_INFO : LOG_OFF, false);
    for (uint64_t seed = seeds.first; seed < seeds.first + seeds.count; seed++) {
        struct violation violation = {0};
        seeds_announce(seed);
        returning_masters_run(seed, &violation);
        if (violation.found) {
            print_message("seed %llu: %s\n", (unsigned long long)seed, violation.reason);
        }
        EXPECT(!violation.found);
    }
}
