/* sim/scenario/disk_pressure: the scenario alone. DISK_PRESSURE_SEEDS in the environment runs more.
 */
#include "base/bytes.h"
#include "base/os/log.h"
#include "harness/test.h"
#include "sim/scenario/disk_pressure.h"

#include <stdlib.h>

TEST(writes_follow_the_room_of_a_majority_and_nothing_is_lost)
{
    log_configure(LOG_OFF, false);
    const char *wanted = getenv("DISK_PRESSURE_SEEDS");
    int64_t count = 4;
    REQUIRE(wanted == NULL || bytes_to_int64(bytes_of_text(wanted), &count));
    uint64_t refusals = 0;
    for (uint64_t seed = 1; seed <= (uint64_t)count; seed++) {
        struct violation violation = {0};
        refusals += disk_pressure_run(seed, &violation);
        if (violation.found) {
            print_message("seed %llu: %s\n", (unsigned long long)seed, violation.reason);
        }
        EXPECT(!violation.found);
    }
    EXPECT(refusals > 0);
}
