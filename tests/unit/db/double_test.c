/* db/double: the texts that Redis reads and prints. */
#include "base/prng.h"
#include "db/double.h"
#include "harness/test.h"

#include <math.h>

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

TEST_MAIN(CASE(numbers_print_as_in_redis),
          CASE(bounds_are_read_more_leniently_than_scores),
          CASE(every_double_is_read_back_bit_for_bit))
