#include "base/short_bytes.h"
#include "harness/test.h"

#define SIZE_MOST 70

TEST(a_copy_of_any_size_is_exact_and_any_difference_is_seen)
{
    uint8_t source[SIZE_MOST];
    for (size_t i = 0; i < sizeof source; i++) {
        source[i] = (uint8_t)(i + 1);
    }
    for (size_t size = 0; size < SIZE_MOST; size++) {
        uint8_t room[SIZE_MOST + 1] = {0};
        const struct bytes original = bytes_of(source, size);
        const struct bytes copy = short_bytes_copy(room + 1, original);
        EXPECT(bytes_equal(copy, original) && room[0] == 0 && room[size + 1] == 0);
        EXPECT(short_bytes_equal(copy, original));
        EXPECT(!short_bytes_equal(copy, bytes_of(source, size + 1)));
        for (size_t i = 1; i <= size; i++) {
            room[i] ^= 0x80;
            EXPECT(!short_bytes_equal(copy, original));
            room[i] ^= 0x80;
        }
    }
}
