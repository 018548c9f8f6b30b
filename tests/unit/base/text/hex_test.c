/* base/text/hex: every pair of bytes, compared with the C library. */
#include "base/os/binary_text.h"
#include "base/text/hex.h"
#include "harness/test.h"

#include <ctype.h>
#include <stdio.h>

TEST(an_escape_has_either_case_and_an_id_only_lower_case)
{
    for (int i = 0; i < 256 * 256; i++) {
        const uint8_t pair[] = {(uint8_t)(i / 256), (uint8_t)(i % 256)};
        const int value = hex_byte_at(bytes_of(pair, 2), 0);
        EXPECT((value >= 0) == (isxdigit(pair[0]) && isxdigit(pair[1])));
        uint8_t byte = 0;
        const bool is_read = hex_read(bytes_of(pair, 2), &byte, 1);
        EXPECT(is_read == (value >= 0 && !isupper(pair[0]) && !isupper(pair[1])));
        EXPECT(byte == (is_read ? value : 0));
        if (value >= 0) {
            char expected[16];
            char written[3];
            (void)snprintf(expected, sizeof expected, "%02x", (unsigned)value);
            EXPECT(expected[0] == tolower(pair[0]) && expected[1] == tolower(pair[1]));
            byte = (uint8_t)value;
            EXPECT(strcmp(hex_write(bytes_of(&byte, 1), written), expected) == 0);
        }
    }
}

TEST(an_escape_ends_with_the_text)
{
    const struct bytes text = bytes_of("%4142", 4);
    EXPECT(hex_byte_at(text, 1) == 'A' && hex_byte_at(text, 3) < 0 && hex_byte_at(text, 4) < 0);
}

TEST(a_number_has_exactly_sixteen_digits)
{
    static const char *const wrong[] = {"",
                                        "123456789abcdef",
                                        "0123456789abcdef0",
                                        "0x23456789abcdef",
                                        " 123456789abcdef",
                                        "0123456789abcdeF"};
    uint64_t value = 7;
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        EXPECT(!hex_read_u64(bytes_of_text(wrong[i]), &value) && value == 7);
    }
    EXPECT(hex_read_u64(bytes_of_text("f123456789abcde0"), &value) && value == 0xf123456789abcde0);
}
