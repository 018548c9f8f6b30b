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
    EXPECT(!command.may_have_trailing && !command.needs_prefix);
    encode_deinit(&command);
}

static bool is_sent_as(const struct quorate_bytes *words, size_t count, const char *wanted)
{
    const struct command_line line = {.words = words, .count = count, .is_raw = true};
    struct encoded_command command = {0};
    struct byte_queue out = {0};
    encode_prepare(&command, &line);
    encode_append(&command, &(struct added_options){0}, &out);
    const bool is_same = bytes_equal(byte_queue_bytes(&out), bytes_of_text(wanted));
    byte_queue_deinit(&out);
    encode_deinit(&command);
    return is_same;
}

TEST(only_a_command_without_a_list_may_end_with_an_option)
{
    const struct quorate_bytes list[] = {{"DEL", 3}, {"k", 1}, {"WITHMETA", 8}};
    EXPECT(is_sent_as(list, 3, "*4\r\n$6\r\nQ.WITH\r\n$3\r\nDEL\r\n$1\r\nk\r\n$8\r\nWITHMETA\r\n"));
    const struct quorate_bytes fixed[] = {{"GET", 3}, {"k", 1}, {"WITHMETA", 8}};
    EXPECT(is_sent_as(fixed, 3, "*3\r\n$3\r\nGET\r\n$1\r\nk\r\n$8\r\nWITHMETA\r\n"));
}
