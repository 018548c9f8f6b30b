/* base/text/decimal: sums that every replica agrees on. */
#include "base/text/decimal.h"
#include "harness/test.h"

static const char *print(decimal value)
{
    static char text[DECIMAL_TEXT_MAX + 1];
    text[decimal_print(value, (uint8_t *)text)] = '\0';
    return text;
}

static const char *sum(const char *a, const char *b)
{
    decimal left = 0;
    decimal right = 0;
    decimal both = 0;
    const bool is_sound = decimal_read(bytes_of_text(a), &left) &&
                          decimal_read(bytes_of_text(b), &right) && decimal_add(left, right, &both);
    return is_sound ? print(both) : "no";
}

TEST(sums_are_exact)
{
    static const char *const CASES[][3] = {
        {"0.1", "0.2", "0.3"},
        {"10.50", "0.1", "10.6"},
        {"5.0e3", "2.0e2", "5200"},
        {"10.6", "-5", "5.6"},
        {"0", "0", "0"},
        {"-0", "0", "0"},
        {"1", "-1.5", "-0.5"},
        {".5", "5.", "5.5"},
        {"+3", "1E+2", "103"},
        {"-1e-17", "0", "-0.00000000000000001"},
        {"1e-18", "0", "0"},
        {"99999999999999999999.99999999999999999", "0", "99999999999999999999.99999999999999999"},
        {"1234567.1", "0.1", "1234567.2"},
        {"100", "0", "100"},
        {"0.00000000000000000000000000000000000000000000000001e50", "0", "1"},
        {"123456789012345678901234567890123456789012e-30", "0", "123456789012.34567890123456789"},
    };
    for (size_t i = 0; i < sizeof CASES / sizeof CASES[0]; i++) {
        EXPECT(strcmp(sum(CASES[i][0], CASES[i][1]), CASES[i][2]) == 0);
    }
}

TEST(what_is_no_number_or_too_large_is_refused)
{
    static const char *const BAD[] = {
        "",
        "-",
        ".",
        "x",
        "1x",
        "1 ",
        " 1",
        "1.2.3",
        "1e",
        "1e+",
        "1e1x",
        "--1",
        "nan",
        "inf",
        "0x10",
        "1e20",
        "1e99999",
        "1e999999999999999999999",
        "100000000000000000000",
    };
    for (size_t i = 0; i < sizeof BAD / sizeof BAD[0]; i++) {
        decimal value = 0;
        EXPECT(!decimal_read(bytes_of_text(BAD[i]), &value));
    }
    EXPECT(strcmp(sum("99999999999999999999", "1"), "no") == 0);
    EXPECT(strcmp(sum("-99999999999999999999", "-1"), "no") == 0);
    EXPECT(strcmp(sum("0e99999", "1"), "1") == 0);
}
