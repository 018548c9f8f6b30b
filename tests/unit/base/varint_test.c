/* base/varint: its fast paths, against a decoder that reads a byte at a time. */
#include "base/prng.h"
#include "base/varint.h"
#include "harness/seeds.h"
#include "harness/test.h"

#define ROUNDS UINT64_C(20000)

static bool encodes_as(uint64_t value, const char *expected, size_t size)
{
    uint8_t bytes[VARINT_SIZE_MAX];
    return varint_put(bytes, value) == bytes + size && memcmp(bytes, expected, size) == 0;
}

TEST(known_numbers_have_the_bytes_of_leb128)
{
    EXPECT(encodes_as(0, "\x00", 1) && encodes_as(127, "\x7f", 1));
    EXPECT(encodes_as(128, "\x80\x01", 2) && encodes_as(624485, "\xe5\x8e\x26", 3));
    EXPECT(encodes_as(UINT64_MAX, "\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01", 10));
}

static bool is_read_back(uint64_t value)
{
    uint8_t bytes[VARINT_SIZE_MAX] = {0};
    const size_t size = varint_size(value);
    struct writer small = writer_of(bytes, size - 1);
    write_varint(&small, value);
    struct writer exact = writer_of(bytes, size);
    write_varint(&exact, value);
    if (!small.failed || exact.failed || writer_size(&exact) != size) {
        return false;
    }
    struct reader whole = reader_of(bytes_of(bytes, size));
    struct reader cut = reader_of(bytes_of(bytes, size - 1));
    const uint8_t *at = bytes;
    return read_varint(&whole) == value && reader_is_done(&whole) && read_varint(&cut) == 0 &&
           cut.failed &&
           (size == VARINT_SIZE_MAX || (varint_get(&at) == value && at == bytes + size));
}

TEST(a_number_of_any_width_is_read_back_and_needs_all_its_bytes)
{
    for (unsigned bit = 0; bit < 64; bit++) {
        EXPECT(is_read_back(UINT64_C(1) << bit));
        EXPECT(is_read_back(UINT64_MAX >> bit));
    }
    struct prng prng;
    prng_init(&prng, seeds_of("VARINT", 1).first);
    for (uint64_t round = 0; round < seeds_count(ROUNDS, 100 * ROUNDS); round++) {
        const uint64_t bits = prng_next(&prng);
        EXPECT(is_read_back(bits >> prng_below(&prng, 64)));
    }
}

/* Returns the size of the varint at the start of `in`, or 0 if it is not the encoding of its
 * value. */
static size_t decode_slowly(struct bytes in, uint64_t *out_value)
{
    uint64_t value = 0;
    for (size_t i = 0; i < in.size && i < VARINT_SIZE_MAX; i++) {
        value |= (uint64_t)(in.data[i] & 0x7f) << 7 * i;
        if (in.data[i] < 0x80) {
            *out_value = value;
            return encodes_as(value, (const char *)in.data, i + 1) ? i + 1 : 0;
        }
    }
    return 0;
}

TEST(only_the_shortest_form_within_the_size_limit_is_accepted)
{
    static const uint8_t LAST_BYTES[] = {0, 1, 2, 0x7f, 0x80};
    struct prng prng;
    prng_init(&prng, seeds_of("VARINT", 1).first);
    for (uint64_t round = 0; round < seeds_count(ROUNDS, 100 * ROUNDS); round++) {
        uint8_t bytes[VARINT_SIZE_MAX + 2];
        for (size_t i = 0; i < sizeof bytes; i++) {
            bytes[i] = (uint8_t)(prng_next(&prng) | 0x80);
        }
        const size_t last = prng_below(&prng, sizeof bytes);
        bytes[last] = LAST_BYTES[prng_below(&prng, sizeof LAST_BYTES)];
        const struct bytes in = bytes_of(bytes, prng_below(&prng, sizeof bytes + 1));
        const size_t size_max = 3 + prng_below(&prng, VARINT_SIZE_MAX - 2);

        uint64_t expected = 0;
        const size_t size = decode_slowly(in, &expected);
        struct reader r = reader_of(in);
        const uint64_t value = read_varint_within(&r, size_max);
        EXPECT(r.failed == (size == 0 || size > size_max));
        EXPECT(r.failed || (value == expected && r.at == bytes + size));
    }
}
