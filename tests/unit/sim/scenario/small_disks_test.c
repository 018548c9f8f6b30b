/* sim/scenario/small_disks: the scenario alone. SMALL_DISKS_SEEDS in the environment runs more, and
 * SMALL_DISKS_SEED one with the nodes' logs. */
#include "base/bytes.h"
#include "base/os/log.h"
#include "harness/test.h"
#include "sim/scenario/small_disks.h"

#include <stdlib.h>

static uint64_t number_of(const char *name, uint64_t otherwise)
{
    const char *text = getenv(name);
    int64_t number = (int64_t)otherwise;
    REQUIRE(text == NULL || bytes_to_int64(bytes_of_text(text), &number));
    return (uint64_t)number;
}

/* Returns the number of drops. */
static uint64_t run_seed(uint64_t seed, size_t *failures)
{
    struct violation violation = {0};
    const uint64_t drops = small_disks_run(seed, &violation);
    if (violation.found) {
        ++*failures;
        print_message("seed %llu: %s\n", (unsigned long long)seed, violation.reason);
    }
    return drops;
}

TEST(nodes_with_small_disks_drop_stale_replicas_safely_and_return)
{
    const uint64_t only = number_of("SMALL_DISKS_SEED", 0);
    const uint64_t last = only > 0 ? only : number_of("SMALL_DISKS_SEEDS", 3);
    log_configure(only > 0 ? LOG_INFO : LOG_OFF, false);
    uint64_t drops = 0;
    size_t failures = 0;
    for (uint64_t seed = only > 0 ? only : 1; seed <= last; seed++) {
        drops += run_seed(seed, &failures);
    }
    print_message("# %llu replicas were dropped\n", (unsigned long long)drops);
    EXPECT(failures == 0);
    EXPECT(drops > 0 || only > 0);
}

TEST(a_full_voter_takes_the_place_of_a_dropped_learner_that_is_down)
{
    size_t failures = 0;
    log_configure(LOG_OFF, false);
    EXPECT(run_seed(594, &failures) >= 2);
    EXPECT(failures == 0);
}

TEST(a_power_loss_does_not_bring_back_files_whose_space_was_reused)
{
    size_t failures = 0;
    log_configure(LOG_OFF, false);
    EXPECT(run_seed(1738, &failures) == 0);
    EXPECT(failures == 0);
}
