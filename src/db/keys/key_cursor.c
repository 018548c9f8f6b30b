#include "db/keys/key_cursor.h"

#include "db/machine/keys.h"

#define KEPT_BITS    43
#define DROPPED_BITS (62 - KEPT_BITS)
#define TAG_SHIFT    (KEPT_BITS + 3)

static uint64_t reverse_bits(uint64_t bits)
{
    uint64_t reversed = 0;
    for (int i = 0; i < KEPT_BITS; i++) {
        reversed = reversed << 1 | (bits >> i & 1);
    }
    return reversed;
}

static bool is_reversed(uint64_t cursor)
{
    return cursor % 4 == 2 && cursor >> TAG_SHIFT == 0;
}

uint64_t key_cursor_boundary(uint64_t last, uint64_t next)
{
    if (next >> DROPPED_BITS <= last >> DROPPED_BITS) {
        return 0;
    }
    const int first_difference = 63 - __builtin_clzll(last ^ next);
    return next >> first_difference << first_difference;
}

uint64_t key_cursor_of(uint64_t place, bool is_merged)
{
    if (place % (UINT64_C(1) << DROPPED_BITS) == 0) {
        return reverse_bits(place >> DROPPED_BITS) << 3 | (is_merged ? 6U : 2U);
    }
    return place >> KEY_PLACE_COARSE_BITS << 2 | (is_merged ? 3U : 1U);
}

bool key_cursor_is_short(uint64_t cursor)
{
    return is_reversed(cursor) || (cursor % 2 == 1 && cursor >> 53 == 0);
}

bool key_cursor_is_merged(uint64_t cursor)
{
    return (cursor & (is_reversed(cursor) ? 4U : 2U)) != 0;
}

uint64_t key_cursor_place(uint64_t cursor)
{
    return is_reversed(cursor) ? reverse_bits(cursor >> 3) << DROPPED_BITS
                               : cursor >> 2 << KEY_PLACE_COARSE_BITS;
}

uint64_t key_cursor_with_tag(uint64_t cursor, uint8_t tag)
{
    return is_reversed(cursor) ? cursor | (uint64_t)tag << TAG_SHIFT : cursor;
}

bool key_cursor_take_tag(uint64_t *cursor, uint8_t *out_tag)
{
    const uint64_t untagged = *cursor & ~((uint64_t)KEY_CURSOR_TAG_MAX << TAG_SHIFT);
    if (!is_reversed(untagged)) {
        return false;
    }
    *out_tag = (uint8_t)(*cursor >> TAG_SHIFT);
    *cursor = untagged;
    return true;
}
