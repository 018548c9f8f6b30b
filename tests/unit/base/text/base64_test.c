/* base/text/base64: the examples of RFC 4648, and one text for one value. */
#include "base/text/base64.h"
#include "harness/test.h"

static bool is_pair(const char *plain, const char *text)
{
    uint8_t there[32];
    uint8_t back[32];
    size_t size = 0;
    base64_encode(bytes_of_text(plain), there);
    return bytes_equal(bytes_of(there, base64_size(strlen(plain))), bytes_of_text(text)) &&
           base64_decode(bytes_of_text(text), back, &size) &&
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
