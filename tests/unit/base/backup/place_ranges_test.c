/* base/backup/place_ranges: ranges are read as they were written, and nothing else is accepted. */
#include "base/backup/place_ranges.h"
#include "base/prng.h"
#include "harness/seeds.h"
#include "harness/test.h"

#define COUNT 20

static uint64_t draw_above(struct prng *prng, uint64_t low)
{
    const uint64_t high = low + 1 + (prng_next(prng) >> prng_between(prng, 8, 63));
    const uint64_t between = place_between(low, high);
    REQUIRE(low < between && between <= high);
    return prng_chance(prng, 1, 2) ? high : between;
}

TEST(random_ranges_are_read_back_up_to_the_limit)
{
    const struct seeds seeds = seeds_of("PLACE_RANGES", seeds_count(2000, 200000));
    for (uint64_t seed = seeds.first; seed < seeds.first + seeds.count; seed++) {
        seeds_announce(seed);
        struct prng prng;
        prng_init(&prng, seed);
        struct place_range ranges[COUNT];
        struct place_range back[COUNT];
        for (size_t i = 0; i < COUNT; i++) {
            const uint64_t previous = i > 0 ? ranges[i - 1].to : 0;
            ranges[i].from = prng_chance(&prng, 1, 2) ? previous : draw_above(&prng, previous);
            ranges[i].to = i + seed % 2 == COUNT ? PLACE_END : draw_above(&prng, ranges[i].from);
        }
        uint8_t bytes[COUNT * PLACE_RANGE_SIZE_MAX];
        struct writer w = writer_of(bytes, sizeof bytes);
        place_ranges_write(&w, ranges, COUNT);
        REQUIRE(place_ranges_read(bytes_of(bytes, writer_size(&w)), COUNT, back) == COUNT);
        EXPECT(memcmp(ranges, back, sizeof ranges) == 0);
        EXPECT(place_ranges_read(bytes_of(bytes, writer_size(&w)), COUNT - 1, back) == 0);
        EXPECT(place_ranges_read(bytes_of(bytes, writer_size(&w) - 1), COUNT, back) == 0);
    }
}

TEST(bounds_that_descend_overflow_or_end_no_range_are_refused)
{
    struct place_range ranges[COUNT];
    EXPECT(place_ranges_read(bytes_of_text("\x81\x40"), COUNT, ranges) == 1);
    EXPECT(ranges[0].from == 0 && ranges[0].to == PLACE_END);
    static const char *const bad[] = {
        "", "\x80", "\x81\x41", "\x81\x02\x81\x01", "\x81\x01\x01\x02", "\xf2\x01\x01"};
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        EXPECT(place_ranges_read(bytes_of_text(bad[i]), COUNT, ranges) == 0);
    }
}
