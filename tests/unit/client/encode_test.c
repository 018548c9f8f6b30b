/* How the library splits a command into its options and its own words. */
#include "client/encode.h"
#include "harness/test.h"

TEST(stamp_is_an_option_only_in_the_prefix)
{
    const struct quorate_bytes words[] = {{"Q.WITH", 6}, {"STAMP", 5}, {"NEW", 3},
                                          {"LEVEL", 5},  {"all", 3},   {"DEL", 3},
                                          {"k", 1},      {"STAMP", 5}, {"x", 1}};
    const struct command_line line = {.words = words, .count = 9, .is_raw = true};
    struct encoded_command command = {0};
    encode_prepare(&command, &line);
    EXPECT(command.option_count == 4 && command.word_count == 4 && command.has_level);
    EXPECT(!command.may_have_trailing && !command.ends_like_option);
    encode_deinit(&command);
}
