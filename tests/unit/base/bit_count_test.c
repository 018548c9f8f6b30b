#include "base/bit_count.h"
#include "base/prng.h"
#include "harness/test.h"

#include <string.h>

#define SIZE 1100

TEST(it_counts_as_a_loop_over_the_bits_does_at_any_size_and_alignment)
{
    uint8_t bytes[SIZE];
    struct prng prng;
    prng_init(&prng, 1);
    for (size_t from = 0; from < 17; from++) {
        for (size_t i = 0; i < SIZE; i++) {
            bytes[i] = from == 0 ? UINT8_MAX : (uint8_t)prng_next(&prng);
        }
        uint64_t wanted = 0;
        for (size_t end = from; end < SIZE; end++) {
            REQUIRE(bit_count(bytes_of(bytes + from, end - from)) == wanted);
            wanted += (uint64_t)__builtin_popcount(bytes[end]);
        }
    }
    EXPECT(bit_count(bytes_of(NULL, 0)) == 0);
}

TEST(a_run_ends_at_the_first_other_byte_or_with_the_input)
{
    static const uint8_t FILLS[] = {0, UINT8_MAX};
    uint8_t bytes[200];
    for (size_t i = 0; i < sizeof FILLS; i++) {
        for (size_t at = 0; at < sizeof bytes; at++) {
            memset(bytes, FILLS[i], sizeof bytes);
            bytes[at] ^= (uint8_t)(1U << at % 8);
            EXPECT(bit_run_size(bytes_of(bytes, sizeof bytes), FILLS[i]) == at);
            EXPECT(bit_run_size(bytes_of(bytes, at), FILLS[i]) == at);
        }
    }
}
