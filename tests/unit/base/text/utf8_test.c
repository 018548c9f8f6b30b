/* base/text/utf8: characters, control characters, and texts that were cut. */
#include "base/prng.h"
#include "base/text/utf8.h"
#include "harness/test.h"

#include <jansson.h>

TEST(control_characters_are_not_printable)
{
    static const char *const controls[] = {"\x1b", "\n", "\x7f", "\xc2\x80", "\xc2\x9f"};
    for (size_t i = 0; i < sizeof controls / sizeof controls[0]; i++) {
        EXPECT(utf8_character_size(bytes_of_text(controls[i])) == strlen(controls[i]));
        EXPECT(utf8_printable_size(bytes_of_text(controls[i])) == 0);
    }
    EXPECT(utf8_printable_size(bytes_of_text("\xc2\xa0")) == 2);
    EXPECT(utf8_printable_size(bytes_of_text("\x9b")) == 0);
}

TEST(only_a_character_that_was_cut_is_dropped)
{
    static const char text[] = "a\xc3\xa9\xe6\x9d\xb1\xf0\x9f\x98\x80";
    static const size_t kept[] = {0, 1, 1, 3, 3, 3, 6, 6, 6, 6, 10};
    for (size_t size = 0; size < sizeof text; size++) {
        EXPECT(utf8_drop_partial(bytes_of(text, size)).size == kept[size]);
    }
}

TEST(random_bytes_are_judged_as_jansson_judges_them)
{
    static const uint8_t edges[] = {0x41, 0x7f, 0x80, 0x8f, 0x90, 0x9f, 0xa0, 0xbf, 0xc0,
                                    0xc2, 0xdf, 0xe0, 0xed, 0xef, 0xf0, 0xf4, 0xf5};
    struct prng prng;
    prng_init(&prng, 8);
    for (size_t round = 0; round < 100000; round++) {
        uint8_t text[4];
        for (size_t i = 0; i < sizeof text; i++) {
            text[i] = edges[prng_below(&prng, sizeof edges)];
        }
        size_t shortest = 0;
        for (size_t size = sizeof text; size > 0; size--) {
            json_t *json = json_stringn((const char *)text, size);
            shortest = json != NULL ? size : shortest;
            json_decref(json);
        }
        EXPECT(utf8_character_size(bytes_of(text, sizeof text)) == shortest);
    }
}
