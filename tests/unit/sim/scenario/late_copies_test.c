/* sim/scenario/late_copies: the scenario alone. LATE_COPIES_START and LATE_COPIES_SEEDS in the
 * environment choose other seeds. */
#include "base/bytes.h"
#include "base/os/log.h"
#include "harness/test.h"
#include "sim/scenario/late_copies.h"

#include <stdlib.h>

static uint64_t setting(const char *name, uint64_t otherwise)
{
    const char *text = getenv(name);
    int64_t number = 0;
    REQUIRE(text == NULL || bytes_to_int64(bytes_of_text(text), &number));
    return text != NULL ? (uint64_t)number : otherwise;
}

TEST(late_empty_copies_lose_no_acknowledged_write)
{
    const uint64_t start = setting("LATE_COPIES_START", 1);
    const uint64_t end = start + setting("LATE_COPIES_SEEDS", 8);
    log_configure(LOG_OFF, false);
    uint64_t contested = 0;
    size_t failure_count = 0;
    for (uint64_t seed = start; seed < end; seed++) {
        struct violation violation = {0};
        contested += late_copies_run(seed, &violation);
        if (violation.found) {
            print_message("seed %llu: %s\n", (unsigned long long)seed, violation.reason);
        }
        failure_count += violation.found;
    }
    print_message("# %llu keys had a copy and an increment\n", (unsigned long long)contested);
    EXPECT(failure_count == 0 && contested > 0);
}
