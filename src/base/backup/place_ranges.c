#include "base/backup/place_ranges.h"

#include "base/check.h"

/* Flag in the first byte of a bound: the bound ends a range. The lower bits count the bytes shared
 * with the previous bound (3 bits) and the bytes that follow (4 bits). */
#define ENDS_RANGE 0x80u

uint64_t place_between(uint64_t low, uint64_t high)
{
    Q_CHECK(low < high);
    const int bit = 63 - __builtin_clzll(low ^ high);
    return high >> bit << bit;
}

static void write_bound(struct writer *w, uint64_t previous, uint64_t bound, unsigned flags)
{
    Q_CHECK(previous < bound && bound <= PLACE_END);
    const unsigned shared = (unsigned)__builtin_clzll(previous ^ bound) / 8;
    const unsigned end = 8 - (unsigned)__builtin_ctzll(bound) / 8;
    write_u8(w, (uint8_t)(flags | shared << 4 | (end - shared)));
    for (unsigned i = shared; i < end; i++) {
        write_u8(w, (uint8_t)(bound >> (56 - 8 * i)));
    }
}

void place_ranges_write(struct writer *w, const struct place_range *ranges, size_t count)
{
    uint64_t previous = 0;
    for (size_t i = 0; i < count; i++) {
        if (ranges[i].from != previous) {
            write_bound(w, previous, ranges[i].from, 0);
        }
        write_bound(w, ranges[i].from, ranges[i].to, ENDS_RANGE);
        previous = ranges[i].to;
    }
}

size_t place_ranges_read(struct bytes in, size_t count_max, struct place_range *out_ranges)
{
    struct reader r = reader_of(in);
    uint64_t previous = 0;
    size_t count = 0;
    while (reader_left(&r) > 0) {
        const unsigned first = read_u8(&r);
        const unsigned shared = first >> 4 & 7;
        const unsigned end = shared + (first & 15);
        uint64_t bound = previous & ~(UINT64_MAX >> (8 * shared));
        for (unsigned i = shared; i < end && i < 8; i++) {
            bound |= (uint64_t)read_u8(&r) << (56 - 8 * i);
        }
        if (r.failed || end > 8 || bound <= previous || bound > PLACE_END || count == count_max) {
            return 0;
        }
        if ((first & ENDS_RANGE) != 0) {
            out_ranges[count++] = (struct place_range){.from = previous, .to = bound};
        }
        previous = bound;
    }
    return count > 0 && out_ranges[count - 1].to == previous ? count : 0;
}
