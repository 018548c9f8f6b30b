#include "cli/shell/shell.h"
#include "harness/test.h"

static bool cuts_into(const char *line, size_t count, const char *const *wanted)
{
    static struct shell_words words;
    bool is_same = shell_cut(bytes_of_text(line), &words) == SHELL_WHOLE && words.count == count;
    for (size_t i = 0; i < count && is_same; i++) {
        is_same = bytes_equal(words.words[i], bytes_of_text(wanted[i]));
    }
    buf_deinit(&words.memory);
    return is_same;
}

TEST(a_line_is_cut_as_redis_cli_does)
{
    EXPECT(cuts_into("", 0, NULL) && cuts_into(" \t\n", 0, NULL));
    EXPECT(cuts_into(" set  a 1\n", 3, (const char *const[]){"set", "a", "1"}));
    EXPECT(cuts_into("a \"\" ''", 3, (const char *const[]){"a", "", ""}));
    EXPECT(cuts_into("\"a b\" 'c d'", 2, (const char *const[]){"a b", "c d"}));
    EXPECT(cuts_into("\"\\n\\t\\x41\\\"\\\\\"", 1, (const char *const[]){"\n\tA\"\\"}));
    EXPECT(cuts_into("'\\n\\''", 1, (const char *const[]){"\\n'"}));
    EXPECT(cuts_into("\"\\xg1\\x4\"", 1, (const char *const[]){"xg1x4"}));
    EXPECT(cuts_into("a\\nb", 1, (const char *const[]){"a\\nb"}));
}

TEST(what_is_not_whole_or_makes_no_sense_is_told_apart)
{
    static const struct {
        const char *line;
        enum shell_cut cut;
    } cases[] = {
        {"set a \"b", SHELL_OPEN},      {"set a 'b\\'", SHELL_OPEN}, {"\"", SHELL_OPEN},
        {"\"a\\", SHELL_OPEN},          {"\"a\"b", SHELL_WRONG},     {"'a''b'", SHELL_WRONG},
        {"\"a\nb\" c", SHELL_WHOLE},    {"\"\\x4", SHELL_OPEN},      {"set tv 55\"", SHELL_STRAY},
        {"set O'Brien 1", SHELL_STRAY}, {"a'b c'", SHELL_WHOLE}};
    static struct shell_words words;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        EXPECT(shell_cut(bytes_of_text(cases[i].line), &words) == cases[i].cut);
    }
    buf_deinit(&words.memory);
}
