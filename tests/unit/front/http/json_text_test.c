/* front/http/json_text: whatever the bytes are, the result is JSON, and means the same where they
 * are UTF-8. jansson judges. */
#include "base/prng.h"
#include "front/http/json_text.h"
#include "harness/test.h"

#include <jansson.h>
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
