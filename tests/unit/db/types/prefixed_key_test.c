#include "db/types/prefixed_key.h"
#include "harness/test.h"

TEST(a_key_of_any_size_is_the_prefix_in_big_endian_and_then_the_name)
{
    (void)state_;
    uint8_t expected[600];
    for (size_t i = 0; i < sizeof expected; i++) {
        expected[i] = (uint8_t)(i + 1);
    }
    struct prefixed_key key = {0};
    for (size_t size = 8; size <= sizeof expected; size++) {
        const struct bytes name = bytes_of(expected + 8, size - 8);
        REQUIRE(bytes_equal(prefixed_key_build(&key, UINT64_C(0x0102030405060708), name),
                            bytes_of(expected, size)));
    }
    buf_deinit(&key.large);
}
