/* sim/fault/small_disks: the scenario alone. SMALL_DISKS_SEEDS in the environment runs more, and
 * SMALL_DISKS_SEED one with the nodes' logs. */
#include "base/bytes.h"
#include "base/os/log.h"
#include "harness/test.h"
#include "sim/fault/small_disks.h"

#include <stdlib.h>

static uint64_t number_of(const char *name, uint64_t otherwise)
{
    const char *text = getenv(name);
    int64_t number = (int64_t)otherwise;
    REQUIRE(text == NULL || bytes_to_int64(bytes_of_text(text), &number));
    return (uint64_t)number;
}

TEST(nodes_with_small_disks_drop_stale_replicas_safely_and_return)
{
    const uint64_t only = number_of("SMALL_DISKS_SEED", 0);
    const uint64_t last = only > 0 ? only : number_of("SMALL_DISKS_SEEDS", 3);
    log_configure(only > 0 ? LOG_INFO : LOG_OFF, false);
    uint64_t drops = 0;
    size_t failures = 0;
    for (uint64_t seed = only > 0 ? only : 1; seed <= last; seed++) {
        struct violation violation = {0};
        drops += small_disks_run(seed, &violation);
        if (violation.found) {
            failures++;
            print_message("seed %llu: %s\n", (unsigned long long)seed, violation.reason);
        }
    }
    print_message("# %llu replicas were dropped\n", (unsigned long long)drops);
    EXPECT(failures == 0);
    EXPECT(drops > 0 || only > 0);
}

TEST(seeds_with_rare_events_pass)
{
    static const uint64_t SEEDS[] = {
        594, /* A dropped learner stays down, is exchanged, and keeps keys from being purged. */
        1738 /* The power fails after the space of a snapshot's deleted files was reused. */
    };
    log_configure(LOG_OFF, false);
    for (size_t i = 0; i < sizeof SEEDS / sizeof SEEDS[0]; i++) {
        struct violation violation = {0};
        (void)small_disks_run(SEEDS[i], &violation);
        EXPECT(!violation.found);
    }
}

TEST_MAIN(CASE(nodes_with_small_disks_drop_stale_replicas_safely_and_return),
          CASE(seeds_with_rare_events_pass))
