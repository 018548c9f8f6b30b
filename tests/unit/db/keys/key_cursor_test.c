/* db/keys/key_cursor: where pages of SCAN end, and the cursors of those places. */
#include "base/prng.h"
#include "db/keys/key_cursor.h"
#include "db/machine/keys.h"
#include "harness/test.h"

TEST(a_boundary_lies_between_its_keys_and_has_a_cursor_of_both_forms)
{
    struct prng prng;
    prng_init(&prng, 1);
    for (int i = 0; i < 20000; i++) {
        const uint64_t next = prng_below(&prng, KEY_PLACE_END);
        const uint64_t last = next - (next >> prng_below(&prng, 64));
        const uint64_t place = key_cursor_boundary(last, next);
        EXPECT(place == 0 ? next - last < 1 << 19 : place > last && place <= next);
        EXPECT(!key_cursor_is_short(place));
        const bool is_merged = i % 2 == 0;
        const uint64_t cursor = key_cursor_of(place, is_merged);
        EXPECT(key_cursor_is_short(cursor) && key_cursor_is_merged(cursor) == is_merged);
        EXPECT(key_cursor_place(cursor) == place);
        EXPECT(cursor < UINT64_C(100000000000000));
    }
}

TEST(a_place_that_is_no_page_boundary_keeps_its_precision)
{
    const uint64_t place = UINT64_C(0x123456789) << KEY_PLACE_COARSE_BITS;
    const uint64_t cursor = key_cursor_of(place, true);
    EXPECT(key_cursor_is_short(cursor) && key_cursor_is_merged(cursor) && cursor >> 53 == 0);
    EXPECT(key_cursor_place(cursor) == place);
}
