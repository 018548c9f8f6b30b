/* base/text/setting_line: quotes and comments, and that any value can be written to a file. */
#include "base/prng.h"
#include "base/text/setting_line.h"
#include "harness/seeds.h"
#include "harness/test.h"

static bool has_value(const char *text, const char *value)
{
    const struct setting_line line = setting_line_parse(bytes_of_text(text));
    return line.kind == SETTING_LINE_VALUE && bytes_equal(line.name, bytes_of_text("name")) &&
           bytes_equal(line.value, bytes_of_text(value));
}

static enum setting_line_kind kind_of(const char *text)
{
    return setting_line_parse(bytes_of_text(text)).kind;
}

TEST(a_value_loses_its_quotes_and_comment_and_nothing_else)
{
    EXPECT(has_value("name=a b", "a b") && has_value("\t name : h:1 ", "h:1"));
    EXPECT(has_value("name = a #b", "a") && has_value("name = a\t;b", "a"));
    EXPECT(has_value("name = a#b;c", "a#b;c") && has_value("name = #x7", "#x7"));
    EXPECT(has_value("name = # later", "") && has_value("name =  ; default", ""));
    EXPECT(has_value("name = \" a # b\" # \"c\"", " a # b") && has_value("name = 'it's'", "it's"));
    EXPECT(has_value("name = a \"b\"", "a \"b\"") && has_value("name = \"\"", ""));
    EXPECT(has_value("name\xc2\xa0=\xc2\xa0\xe2\x80\x9cx\xe2\x80\x9d", "x"));
}

TEST(other_lines_are_told_apart)
{
    EXPECT(kind_of("") == SETTING_LINE_EMPTY && kind_of("  # it's") == SETTING_LINE_EMPTY);
    EXPECT(kind_of("[node]") == SETTING_LINE_SECTION && kind_of("[") == SETTING_LINE_MALFORMED);
    EXPECT(kind_of("listen 127.0.0.1:7480") == SETTING_LINE_NO_EQUALS);
    EXPECT(kind_of("name") == SETTING_LINE_MALFORMED && kind_of("= 1") == SETTING_LINE_MALFORMED);
    EXPECT(kind_of("name = \"a") == SETTING_LINE_BAD_QUOTE);
    EXPECT(kind_of("name = \"a\" b") == SETTING_LINE_BAD_QUOTE);
}

/* With at most one kind of quote in a value, because there are no escapes. */
TEST(random_values_are_read_back_as_they_were_printed)
{
    const struct seeds seeds = seeds_of("SETTING_LINE", seeds_count(5000, 500000));
    for (uint64_t seed = seeds.first; seed < seeds.first + seeds.count; seed++) {
        seeds_announce(seed);
        struct prng prng;
        prng_init(&prng, seed);
        const char *const pieces[] = {"x", " ", "#", ";", "=", "\xc2\xa0", seed % 2 ? "\"" : "'"};
        char value[40] = "";
        for (uint64_t i = prng_below(&prng, 8); i > 0; i--) {
            (void)snprintf(value + strlen(value), sizeof value - strlen(value), "%s",
                           pieces[prng_below(&prng, sizeof pieces / sizeof pieces[0])]);
        }
        const char *quote = setting_quote_for(bytes_of_text(value));
        char line[80];
        (void)snprintf(line, sizeof line, "name = %s%s%s  ; flag", quote, value, quote);
        EXPECT(has_value(line, value));
    }
}
