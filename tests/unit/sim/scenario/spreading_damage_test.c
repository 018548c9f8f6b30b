/* sim/scenario/spreading_damage: each of its scripts, with the damage on leaders and on followers.
 */
#include "harness/seeds.h"
#include "harness/test.h"
#include "sim/scenario/spreading_damage.h"

#include <stdio.h>

TEST(damage_that_has_spread_is_reported_and_repaired)
{
    for (uint64_t seed = 0; seed < seeds_count(8, 200); seed++) {
        struct violation violation = {0};
        spreading_damage_run(seed, &violation);
        if (violation.found) {
            (void)printf("# seed %llu: %s\n", (unsigned long long)seed, violation.reason);
        }
        EXPECT(!violation.found);
    }
}
