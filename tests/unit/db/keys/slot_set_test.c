/* db: sets of hash slots, and the tags by which SCAN cursors name them. */
#include "base/prng.h"
#include "db/keys/key_cursor.h"
#include "db/keys/slot_set.h"
#include "db/machine/keys.h"
#include "harness/test.h"

TEST(a_set_of_random_ranges_agrees_with_an_array)
{
    struct prng prng;
    prng_init(&prng, 1);
    for (int round = 0; round < 20; round++) {
        struct slot_set set = {0};
        bool model[SLOT_COUNT] = {false};
        for (int i = 0; i < 3 * round; i++) {
            const uint64_t first = prng_below(&prng, SLOT_COUNT - 200);
            const uint64_t last = first + prng_below(&prng, 200);
            slot_set_add_range(&set, (uint16_t)first, (uint16_t)last);
            memset(model + first, true, last - first + 1);
        }
        uint64_t next = KEY_PLACE_END;
        for (uint64_t slot = SLOT_COUNT; slot-- > 0;) {
            const uint64_t start = slot << KEY_PLACE_HASH_BITS;
            REQUIRE(slot_set_has(&set, (uint16_t)slot) == model[slot]);
            REQUIRE(slot_set_next_place(&set, start + 5) == (model[slot] ? start + 5 : next));
            next = model[slot] ? start : next;
        }
        EXPECT(slot_set_tag(&set) >= 1 && slot_set_tag(&set) <= KEY_CURSOR_TAG_MAX);
    }
}

TEST(a_set_is_full_only_with_the_last_slot)
{
    struct slot_set set = {0};
    slot_set_add_range(&set, 0, SLOT_COUNT - 2);
    EXPECT(!slot_set_is_full(&set));
    slot_set_add_range(&set, SLOT_COUNT - 1, SLOT_COUNT - 1);
    EXPECT(slot_set_is_full(&set));
}

TEST(a_tagged_cursor_keeps_its_place_and_has_at_most_53_bits)
{
    struct prng prng;
    prng_init(&prng, 2);
    for (unsigned i = 0; i < 10000; i++) {
        const uint64_t place = prng_below(&prng, KEY_PLACE_END) >> 19 << 19;
        const uint8_t tag = (uint8_t)(i % (KEY_CURSOR_TAG_MAX + 1));
        uint64_t cursor = key_cursor_with_tag(key_cursor_of(place, false), tag);
        uint8_t found = 0;
        REQUIRE(cursor >> 53 == 0 && key_cursor_take_tag(&cursor, &found));
        REQUIRE(found == tag && key_cursor_place(cursor) == place);
        cursor = key_cursor_of(place + 1, false);
        REQUIRE(key_cursor_with_tag(cursor, tag) == cursor &&
                !key_cursor_take_tag(&cursor, &found));
    }
    EXPECT(key_cursor_with_tag(0, 1) == 0);
}
