/* base/os/binary_text: the examples of RFC 4648, and one text for one value. */
#include "base/os/binary_text.h"
#include "harness/test.h"

static bool is_pair(const char *plain, const char *text)
{
    struct buf there = {0};
    uint8_t back[32];
    size_t size = 0;
    base64_append(&there, bytes_of_text(plain));
    const bool is_encoded = bytes_equal(buf_bytes(&there), bytes_of_text(text));
    buf_deinit(&there);
    return is_encoded && base64_decode(bytes_of_text(text), back, &size) &&
           bytes_equal(bytes_of(back, size), bytes_of_text(plain));
}

TEST(bytes_become_text_and_come_back)
{
    EXPECT(is_pair("", "") && is_pair("f", "Zg==") && is_pair("fo", "Zm8="));
    EXPECT(is_pair("foo", "Zm9v") && is_pair("foob", "Zm9vYg==") && is_pair("foobar", "Zm9vYmFy"));
    EXPECT(is_pair("\xff\xef\xbe", "/+++"));
}

TEST(what_is_no_base64_is_refused)
{
    static const char *const wrong[] = {"Z",    "Zg",       "Zg=",  "Zh==", "Zm9=", "Z===",
                                        "====", "Zg==Zg==", "Zm 9", "Zm-_", "Zg=a", "Zm9v\n"};
    uint8_t out[32];
    size_t size = 0;
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        EXPECT(!base64_decode(bytes_of_text(wrong[i]), out, &size));
    }
}

static bool is_refused_or_canonical(struct bytes text)
{
    uint8_t out[6];
    size_t size = 0;
    if (!base64_decode(text, out, &size)) {
        return true;
    }
    struct buf again = {0};
    base64_append(&again, bytes_of(out, size));
    const bool is_same = bytes_equal(buf_bytes(&again), text);
    buf_deinit(&again);
    return is_same;
}

TEST(only_the_canonical_text_of_a_value_is_accepted)
{
    static const char *const texts[] = {
        "Zm9vYmFy", "Zm9vYmE=", "Zm9vYg==", "AAAAAA==", "    Zm9v", "Zm9v\r\n\r\n", "Zm9v----"};
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        for (size_t change = 0; change < (size_t)8 * 256; change++) {
            uint8_t text[8];
            memcpy(text, texts[i], sizeof text);
            text[change / 256] = (uint8_t)change;
            EXPECT(is_refused_or_canonical(bytes_of(text, sizeof text)));
        }
    }
}
