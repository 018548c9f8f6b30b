/* sim/scenario/missing_keys: one, two and all replicas of a shard lack a key. */
#include "harness/seeds.h"
#include "harness/test.h"
#include "sim/scenario/missing_keys.h"

#include <stdio.h>

TEST(a_missing_key_is_never_copied_and_a_sound_peer_repairs_it)
{
    uint64_t rebuilt_count = 0;
    for (uint64_t seed = 0; seed < seeds_count(24, 1000); seed++) {
        struct violation violation = {0};
        rebuilt_count += missing_keys_run(seed, &violation);
        if (violation.found) {
            (void)printf("# seed %llu: %s\n", (unsigned long long)seed, violation.reason);
        }
        EXPECT(!violation.found);
    }
    EXPECT(rebuilt_count > 0);
}
