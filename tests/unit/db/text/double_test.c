/* db/text/double: the texts that Redis reads and prints. */
#include "base/prng.h"
#include "db/text/double.h"
#include "harness/test.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

static bool reprints(const char *text, const char *wanted)
{
    double value = 0;
    uint8_t room[DOUBLE_TEXT_MAX];
    return double_read(bytes_of_text(text), &value) &&
           bytes_equal(double_print(value, room), bytes_of_text(wanted));
}

TEST(numbers_print_as_in_redis)
{
    EXPECT(reprints("1.0", "1") && reprints("-0", "-0") && reprints("0x10", "16"));
    EXPECT(reprints("0.1", "0.10000000000000001") && reprints("1e17", "1e+17"));
    EXPECT(reprints("+inf", "inf") && reprints("-Infinity", "-inf"));
    EXPECT(reprints("9007199254740993", "9007199254740992"));
    EXPECT(reprints("5e-324", "4.9406564584124654e-324"));
}

TEST(bounds_are_read_more_leniently_than_scores)
{
    static const char *const only_bounds[] = {"", " 1", "1e999", "1e-999"};
    static const char *const neither[] = {"nan", "1 ", "x", "1e", "--1"};
    double value = 0;
    for (size_t i = 0; i < sizeof only_bounds / sizeof only_bounds[0]; i++) {
        EXPECT(!double_read(bytes_of_text(only_bounds[i]), &value));
        EXPECT(double_read_bound(bytes_of_text(only_bounds[i]), &value));
    }
    for (size_t i = 0; i < sizeof neither / sizeof neither[0]; i++) {
        EXPECT(!double_read(bytes_of_text(neither[i]), &value));
        EXPECT(!double_read_bound(bytes_of_text(neither[i]), &value));
    }
    EXPECT(!double_read(bytes_of("1\0", 2), &value));
}

TEST(every_double_is_read_back_bit_for_bit)
{
    struct prng prng;
    prng_init(&prng, 1);
    for (int i = 0; i < 20000; i++) {
        const uint64_t bits = prng_next(&prng) & (i % 2 == 0 ? UINT64_MAX : UINT64_MAX << 44);
        double value = 0;
        memcpy(&value, &bits, sizeof value);
        uint8_t room[DOUBLE_TEXT_MAX];
        double back = 0;
        EXPECT(double_read(double_print(value, room), &back) == !isnan(value));
        uint64_t back_bits = 0;
        memcpy(&back_bits, &back, sizeof back);
        EXPECT(isnan(value) || back_bits == bits);
    }
}

TEST(the_shortest_form_has_an_exponent_where_redis_has)
{
    static const char *const texts[] = {"0",
                                        "-0",
                                        "inf",
                                        "-inf",
                                        "nan",
                                        "19.99",
                                        "0.000001",
                                        "1e-7",
                                        "0.0012345678",
                                        "1.2345678e-4",
                                        "1.23451234567e+4",
                                        "0.30000000000000004",
                                        "100000000000000000",
                                        "1e+19",
                                        "12345678901234567000",
                                        "5e-324",
                                        "-1.7976931348623157e+308"};
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        uint8_t room[DOUBLE_TEXT_MAX];
        EXPECT(bytes_equal(double_print_shortest(strtod(texts[i], NULL), room),
                           bytes_of_text(texts[i])));
    }
}

static int count_digits(struct bytes text)
{
    int count = 0;
    for (size_t i = 0; i < text.size && text.data[i] != 'e'; i++) {
        count += text.data[i] > '0' || (count > 0 && text.data[i] == '0');
    }
    return count;
}

TEST(the_shortest_form_reads_back_and_has_no_digit_to_spare)
{
    struct prng prng;
    prng_init(&prng, 2);
    for (int i = 0; i < 20000; i++) {
        const uint64_t exponent =
            i % 4 == 0 ? prng_below(&prng, 2047) : 950 + prng_below(&prng, 140);
        const uint64_t mantissa = prng_next(&prng) >> 12;
        const uint64_t bits = exponent << 52 | (mantissa & UINT64_MAX << prng_below(&prng, 56));
        double value = 0;
        double back = 0;
        memcpy(&value, &bits, sizeof value);
        uint8_t room[DOUBLE_TEXT_MAX];
        const struct bytes text = double_print_shortest(value, room);
        EXPECT(double_read(text, &back) && back == value);
        if (memchr(text.data, '.', text.size) != NULL && count_digits(text) > 1) {
            char shorter[512];
            (void)snprintf(shorter, sizeof shorter, "%.*e", count_digits(text) % 32 - 2, value);
            EXPECT(strtod(shorter, NULL) != value);
        }
    }
}
