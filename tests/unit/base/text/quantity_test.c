/* base/text/quantity: the spellings of sizes, durations and booleans, and their limits. */
#include "base/prng.h"
#include "base/text/quantity.h"
#include "harness/seeds.h"
#include "harness/test.h"

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

static bool is_size(const char *text, uint64_t expected)
{
    uint64_t size = 0;
    return quantity_parse_size(bytes_of_text(text), &size) && size == expected;
}

static bool is_duration(const char *text, uint64_t unit, uint64_t expected)
{
    uint64_t count = 0;
    return quantity_parse_duration(bytes_of_text(text), unit, &count) && count == expected;
}

TEST(a_size_has_many_spellings)
{
    static const char *const same[] = {
        "536870912", "512M", "512m",   "512mb",   "512MB",   "512MiB",        "512Mi",
        "0.5G",      ".5g",  "512 MB", " 512M\r", "524288k", "512\xc2\xa0MB", "536870912B"};
    for (size_t i = 0; i < COUNT(same); i++) {
        EXPECT(is_size(same[i], UINT64_C(512) << 20));
    }
    EXPECT(is_size("0", 0) && is_size("1T", UINT64_C(1) << 40) && is_size("1.1K", 1126));
    EXPECT(is_size("18446744073709551615", UINT64_MAX));
    EXPECT(is_size("16383P", UINT64_C(16383) << 50));
}

TEST(an_ambiguous_or_overflowing_size_is_refused)
{
    static const char *const wrong[] = {"",
                                        "M",
                                        "-1",
                                        "+1",
                                        "1.000",
                                        "1,5G",
                                        "1 000",
                                        "1e6",
                                        "1.G",
                                        ".",
                                        "1.5B",
                                        "1MM",
                                        "1Mbit",
                                        "1G1M",
                                        "0x10",
                                        "16384P",
                                        "18446744073709551616"};
    uint64_t size = 7;
    for (size_t i = 0; i < COUNT(wrong); i++) {
        EXPECT(!quantity_parse_size(bytes_of_text(wrong[i]), &size) && size == 7);
    }
}

TEST(a_duration_is_counted_in_the_unit_of_its_setting)
{
    EXPECT(is_duration("5000", QUANTITY_MS, 5000) && is_duration("5000ms", QUANTITY_MS, 5000));
    EXPECT(is_duration("5s", QUANTITY_MS, 5000) && is_duration("5 Seconds", QUANTITY_MS, 5000));
    EXPECT(is_duration("1.5min", QUANTITY_S, 90) && is_duration("1h 30m", QUANTITY_S, 5400));
    EXPECT(is_duration("90d", QUANTITY_MS, UINT64_C(7776000000)));
    EXPECT(is_duration("10ms", QUANTITY_US, 10000) && is_duration("7\xc2\xb5s", QUANTITY_US, 7));
    EXPECT(is_duration("18446744073709551615us", QUANTITY_US, UINT64_MAX));
}

TEST(a_duration_is_never_rounded_or_guessed)
{
    static const char *const wrong[] = {
        "",     "s",    "1.5", "500us", "0.5ms", "1.0000001s", "1m30", "1s1s",
        "1s1m", "1 1s", "-1s", "1y",    "1,5s",  "1:30",       "5K",   "18446744073709552s"};
    uint64_t count = 7;
    for (size_t i = 0; i < COUNT(wrong); i++) {
        EXPECT(!quantity_parse_duration(bytes_of_text(wrong[i]), QUANTITY_MS, &count));
    }
    EXPECT(count == 7);
}

TEST(booleans_have_four_spellings_in_any_case)
{
    static const char *const words[] = {"false", "True", "NO", "yes", "off", "On", "0", " 1\r"};
    for (size_t i = 0; i < COUNT(words); i++) {
        bool value = i % 2 == 0;
        EXPECT(quantity_parse_boolean(bytes_of_text(words[i]), &value) && value == (i % 2 == 1));
    }
    bool value = false;
    EXPECT(!quantity_parse_boolean(bytes_of_text(""), &value));
    EXPECT(!quantity_parse_boolean(bytes_of_text("2"), &value));
    EXPECT(!quantity_parse_boolean(bytes_of_text("truly"), &value));
}

TEST(random_quantities_are_read_back_exactly)
{
    const struct seeds seeds = seeds_of("QUANTITY", seeds_count(2000, 200000));
    for (uint64_t seed = seeds.first; seed < seeds.first + seeds.count; seed++) {
        seeds_announce(seed);
        struct prng prng;
        prng_init(&prng, seed);
        char text[100];
        const uint64_t size = prng_next(&prng) << prng_below(&prng, 64) >> prng_below(&prng, 64);
        EXPECT(is_size(quantity_format_size(size, text), size));
        const unsigned long long ms = prng_below(&prng, UINT64_C(1) << 40);
        (void)snprintf(text, sizeof text, "%llud%lluh %llum%llu.%03llus", ms / 86400000,
                       ms / 3600000 % 24, ms / 60000 % 60, ms / 1000 % 60, ms % 1000);
        EXPECT(is_duration(text, QUANTITY_MS, ms) && is_duration(text, QUANTITY_US, ms * 1000));
        EXPECT(is_duration(text, QUANTITY_S, ms / 1000) == (ms % 1000 == 0));
    }
}
