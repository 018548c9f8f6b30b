/* front/http/json_text: whatever the bytes are, the result is JSON, and means the same where they
 * are UTF-8. jansson judges. */
#include "base/prng.h"
#include "front/http/json_text.h"
#include "harness/test.h"

#include <jansson.h>
#include <stdio.h>
#include <string.h>

static bool prints(struct bytes text, const char *expected)
{
    struct buf out = {0};
    json_text_print(&out, text);
    const bool same = bytes_equal(buf_bytes(&out), bytes_of_text(expected));
    if (!same) {
        print_message("got: %.*s\n", (int)buf_size(&out), (const char *)buf_bytes(&out).data);
    }
    buf_deinit(&out);
    return same;
}

TEST(what_json_cannot_hold_is_escaped)
{
    EXPECT(prints(bytes_of_text(""), "\"\""));
    EXPECT(prints(bytes_of("a\"\\\n\0\x7f/", 7), "\"a\\\"\\\\\\n\\u0000\\u007f/\""));
    EXPECT(prints(bytes_of_text("\xc3\xa9\xe6\xbc\xa2"), "\"\xc3\xa9\xe6\xbc\xa2\""));
}

TEST(bytes_that_are_no_text_are_marked)
{
    const char *const wrong[] = {"\xff",
                                 "\xc3",
                                 "\x80",
                                 "\xc0\x80",
                                 "\xe0\x80\x80",
                                 "\xed\xa0\x80",
                                 "\xf4\x90\x80\x80",
                                 "\xf0\x80\x80\x80"};
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        char expected[32] = "\"";
        for (size_t j = 0; j < strlen(wrong[i]); j++) {
            memcpy(expected + 1 + 3 * j, "\xef\xbf\xbd", 3);
        }
        memcpy(expected + 1 + 3 * strlen(wrong[i]), "\"", 2);
        EXPECT(prints(bytes_of_text(wrong[i]), expected));
    }
}

TEST(any_byte_at_any_place_of_a_long_text_is_treated_as_it_is_alone)
{
    for (size_t at = 0; at < 150; at++) {
        for (unsigned byte = 0; byte < 256; byte++) {
            uint8_t data[150];
            memset(data, 'x', sizeof data);
            data[at] = (uint8_t)byte;
            struct buf alone = {0};
            json_text_print(&alone, bytes_of(data + at, 1));
            char expected[200];
            (void)snprintf(expected, sizeof expected, "\"%.*s%.*s%.*s\"", (int)at,
                           (const char *)data, (int)buf_size(&alone) - 2,
                           (const char *)buf_bytes(&alone).data + 1, (int)(sizeof data - at - 1),
                           (const char *)data + at + 1);
            buf_deinit(&alone);
            REQUIRE(prints(bytes_of(data, sizeof data), expected));
            EXPECT(json_text_is_sound(bytes_of(data, sizeof data)) == (byte < 0x80));
        }
    }
}

TEST(a_character_is_sound_at_any_place_of_a_long_text)
{
    for (size_t at = 0; at + 3 <= 150; at++) {
        uint8_t data[150];
        memset(data, 'x', sizeof data);
        memcpy(data + at, (const uint8_t[]){0xe6, 0xbc, 0xa2}, 3);
        EXPECT(json_text_is_sound(bytes_of(data, sizeof data)));
        EXPECT(!json_text_is_sound(bytes_of(data, at + 2)));
    }
}

TEST(random_bytes_are_read_back_by_another_reader)
{
    struct prng prng;
    prng_init(&prng, 1);
    size_t texts = 0;
    for (int i = 0; i < 200000; i++) {
        uint8_t data[8];
        const size_t size = prng_below(&prng, sizeof data + 1);
        for (size_t j = 0; j < size; j++) {
            const uint64_t kind = prng_below(&prng, 3);
            data[j] = (uint8_t)(kind == 0   ? prng_below(&prng, 256)
                                : kind == 1 ? 0x80 + prng_below(&prng, 64)
                                            : 0xc0 + prng_below(&prng, 64));
        }
        struct buf out = {0};
        json_text_print(&out, bytes_of(data, size));
        json_t *back = json_loadb((const char *)buf_bytes(&out).data, buf_size(&out),
                                  JSON_DECODE_ANY | JSON_ALLOW_NUL, NULL);
        REQUIRE(back != NULL);
        json_t *text = json_stringn((const char *)data, size);
        if (text != NULL) {
            texts++;
            REQUIRE(json_equal(text, back));
        }
        json_decref(text);
        json_decref(back);
        buf_deinit(&out);
    }
    EXPECT(texts > 10000);
}
