/* sim/check/models/overwrites: which orders of values contradict each other. */
#include "harness/test.h"
#include "sim/check/models/overwrites.h"

static struct overwrites overwrites;

/* Whether the last of the pairs, and no earlier one, is a violation. */
static bool is_reported(const struct overwrite *pairs, size_t count)
{
    struct violation violation = {0};
    overwrites.count = 0;
    for (size_t i = 0; i < count; i++) {
        REQUIRE(!violation.found);
        overwrites_add(&overwrites, pairs[i].before, pairs[i].after, &violation);
    }
    return violation.found;
}

TEST(connections_may_skip_values_and_read_one_twice)
{
    const struct overwrite pairs[] = {{0, 0}, {0, 3}, {3, 1}, {1, 2}, {3, 2}, {2, 2}};
    EXPECT(!is_reported(pairs, 6));
}

TEST(a_value_that_comes_back_is_reported)
{
    const struct overwrite pairs[] = {{1, 2}, {2, 1}};
    EXPECT(is_reported(pairs, 2));
}

TEST(a_cycle_through_several_connections_is_reported)
{
    const struct overwrite pairs[] = {{3, 4}, {2, 3}, {1, 2}, {4, 1}};
    EXPECT(is_reported(pairs, 4));
}

TEST(a_key_that_vanishes_is_reported)
{
    const struct overwrite pairs[] = {{0, 1}, {1, 0}};
    EXPECT(is_reported(pairs, 2));
}
