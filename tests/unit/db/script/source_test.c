/* The names of scripts. */
#include "db/script/source.h"
#include "harness/test.h"

#include <ctype.h>

static void check_byte(size_t place, int byte)
{
    uint8_t text[SCRIPT_SHA_SIZE];
    memset(text, '7', sizeof text);
    text[place] = (uint8_t)byte;
    struct script_sha sha;
    const bool is_read = script_sha_read(bytes_of(text, sizeof text), &sha);
    REQUIRE(is_read == (isxdigit(byte) != 0));
    text[place] = (uint8_t)(byte | 0x20);
    REQUIRE(!is_read || bytes_equal(script_sha_bytes(&sha), bytes_of(text, sizeof text)));
}

TEST(a_sha_has_a_hexadecimal_digit_in_every_place_and_is_read_in_lower_case)
{
    (void)state_;
    for (size_t place = 0; place < SCRIPT_SHA_SIZE; place++) {
        for (int byte = 0; byte <= UINT8_MAX; byte++) {
            check_byte(place, byte);
        }
    }
}
