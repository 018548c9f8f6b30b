/* sim/dialect/run: a seed of each interface, which the debug build runs under the sanitizers. */
#include "base/os/log.h"
#include "harness/test.h"
#include "sim/dialect/run.h"
#include "sim/world/world.h"

#define DIALECTS 6

static struct world_result first;
static struct world_result second;

TEST(a_seed_of_each_interface_passes_and_replays_exactly)
{
    log_configure(LOG_OFF, false);
    for (uint32_t dialect = 1; dialect <= DIALECTS; dialect++) {
        const struct sim_options options = {.seed = 1, .dialect = dialect};
        dialect_run(&options, &first);
        assert_string_equal(first.violation.reason, "");
        EXPECT(first.operations > 100 && first.faults > 0);
        dialect_run(&options, &second);
        EXPECT(first.hash == second.hash);
    }
}
