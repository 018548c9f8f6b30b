/* Wide decimals agree with narrow ones, and go beyond them. */
#include "base/prng.h"
#include "base/text/decimal.h"
#include "base/text/wide_decimal.h"
#include "harness/test.h"

/* Empty: there is no sum. */
static struct bytes sum_of(struct bytes a, struct bytes b, uint8_t text[WIDE_DECIMAL_TEXT_MAX])
{
    struct wide_decimal sum;
    struct wide_decimal other;
    const bool is_good = wide_decimal_read(a, &sum) && wide_decimal_read(b, &other) &&
                         wide_decimal_add(&sum, &other);
    return bytes_of(text, is_good ? wide_decimal_print(&sum, text) : 0);
}

TEST(large_sums_are_exact_up_to_the_limit)
{
    static const char *const rows[][3] = {
        {"1e20", "1.5", "100000000000000000001.5"},
        {"-1E+25", "0.00000000000000001", "-9999999999999999999999999.99999999999999999"},
        {"9e4931", "-9e4931", "0"},
        {"-9e4931", "9e4931", "0"},
        {"1e-99999999999", "0e99999999999", "0"},
        {"9e4931", "1e4931", ""},
        {"1e4932", "0", ""},
        {"inf", "0", ""},
    };
    uint8_t text[WIDE_DECIMAL_TEXT_MAX];
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        EXPECT(bytes_equal(sum_of(bytes_of_text(rows[i][0]), bytes_of_text(rows[i][1]), text),
                           bytes_of_text(rows[i][2])));
    }
    EXPECT(sum_of(bytes_of_text("-9e4931"), bytes_of_text("-1e-17"), text).size == sizeof text);
}

TEST(random_texts_are_read_and_added_as_narrow_decimals_are)
{
    static const char alphabet[] = "00123456789999..e-+";
    struct prng prng;
    prng_init(&prng, 1);
    int sums = 0;
    for (int round = 0; round < 5000; round++) {
        uint8_t letters[2][8];
        struct bytes texts[2];
        decimal values[2] = {0};
        bool is_narrow = true;
        for (size_t k = 0; k < 2; k++) {
            texts[k] = bytes_of(letters[k], (size_t)prng_below(&prng, sizeof letters[k] + 1));
            for (size_t i = 0; i < texts[k].size; i++) {
                letters[k][i] = (uint8_t)alphabet[prng_below(&prng, sizeof alphabet - 1)];
            }
            is_narrow = decimal_read(texts[k], &values[k]) && is_narrow;
        }
        uint8_t wide[WIDE_DECIMAL_TEXT_MAX];
        uint8_t narrow[DECIMAL_TEXT_MAX];
        const struct bytes sum = sum_of(texts[0], texts[1], wide);
        decimal expected = 0;
        if (is_narrow && decimal_add(values[0], values[1], &expected)) {
            EXPECT(bytes_equal(sum, bytes_of(narrow, decimal_print(expected, narrow))));
            sums++;
        } else {
            EXPECT(sum.size == 0 || memchr(letters[0], 'e', texts[0].size) != NULL ||
                   memchr(letters[1], 'e', texts[1].size) != NULL);
        }
    }
    EXPECT(sums > 500);
}
