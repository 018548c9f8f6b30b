#include "client/encode.h"

#include "db/command.h"

#include <stdio.h>

static struct bytes word_at(const struct quorate_bytes *words, size_t position)
{
    return bytes_of(words[position].data, words[position].size);
}

/* Returns how many words the option with this name takes, including the name, or 0 if it is no
 * option. Ignores case. */
static size_t option_width(struct bytes word)
{
    if (bytes_equal_word(word, "LEVEL") || bytes_equal_word(word, "MAXSTALE") ||
        bytes_equal_word(word, "REQID") || bytes_equal_word(word, "AFTER")) {
        return 2;
    }
    return bytes_equal_word(word, "WITHMETA") ? 1 : 0;
}

/* STAMP is an option only after Q.WITH. */
static size_t prefix_option_width(struct bytes word)
{
    return bytes_equal_word(word, "STAMP") ? 2 : option_width(word);
}

size_t encode_name_position(const struct quorate_bytes *words, size_t count)
{
    if (!bytes_equal_word(word_at(words, 0), "Q.WITH")) {
        return 0;
    }
    size_t at = 1;
    while (at < count && prefix_option_width(word_at(words, at)) > 0) {
        at += prefix_option_width(word_at(words, at));
    }
    return at < count ? at : 0; /* Malformed: let the node report the error. */
}

/* Returns whether the last words look like an option. Required arguments never do. `name` is NULL
 * for an unknown command. */
static bool ends_like_option(const struct command *name,
                             const struct quorate_bytes *words,
                             size_t count)
{
    const int arity = name != NULL ? name->arity : 1;
    const size_t needed = (size_t)(arity < 0 ? -arity : arity);
    return (count >= needed + 1 && option_width(word_at(words, count - 1)) == 1) ||
           (count >= needed + 2 && option_width(word_at(words, count - 2)) == 2);
}

bool encode_list_ends_like_option(const struct quorate_bytes *words, size_t count)
{
    const struct command *name = commands_find(word_at(words, 0));
    return name != NULL && (name->flags & COMMAND_DATA_LIST) != 0 &&
           ends_like_option(name, words, count);
}

void encode_prepare(struct encoded_command *command, const struct command_line *line)
{
    const size_t first = encode_name_position(line->words, line->count);
    for (size_t i = 1; i < first; i += prefix_option_width(word_at(line->words, i))) {
        command->has_level |= bytes_equal_word(word_at(line->words, i), "LEVEL");
        command->has_id |= bytes_equal_word(word_at(line->words, i), "REQID");
    }
    for (size_t i = 1; i < first; i++) {
        byte_queue_word(&command->options, word_at(line->words, i));
        command->option_count++;
    }
    for (size_t i = first; i < line->count; i++) {
        byte_queue_word(&command->words, word_at(line->words, i));
    }
    command->word_count = line->count - first;
    const struct quorate_bytes *own = line->words + first;
    const struct command *name = commands_find(word_at(own, 0));
    const bool may_trail = (name == NULL || command_takes_trailing_options(name)) &&
                           ends_like_option(name, own, command->word_count);
    command->may_have_trailing = may_trail && line->is_raw && first == 0;
    command->needs_prefix = may_trail || encode_list_ends_like_option(own, command->word_count);
}

void encode_deinit(struct encoded_command *command)
{
    byte_queue_deinit(&command->words);
    byte_queue_deinit(&command->options);
}

static size_t count_added(const struct added_options *added)
{
    return (added->level != NULL ? 2U : 0U) + (added->max_stale_ms > 0 ? 2U : 0U) +
           (added->id != NULL ? 2U : 0U);
}

static void append_added(const struct added_options *added, struct byte_queue *out)
{
    if (added->level != NULL) {
        byte_queue_word_text(out, "LEVEL");
        byte_queue_word_text(out, added->level);
    }
    if (added->max_stale_ms > 0) {
        char age[16];
        (void)snprintf(age, sizeof age, "%u", added->max_stale_ms);
        byte_queue_word_text(out, "MAXSTALE");
        byte_queue_word_text(out, age);
    }
    if (added->id != NULL) {
        byte_queue_word_text(out, "REQID");
        byte_queue_word_text(out, added->id);
    }
}

void encode_append(const struct encoded_command *command,
                   const struct added_options *added,
                   struct byte_queue *out)
{
    const struct bytes words = byte_queue_bytes(&command->words);
    if (command->may_have_trailing) {
        byte_queue_command(out, command->word_count + count_added(added));
        byte_queue_append(out, words);
        append_added(added, out);
        return;
    }
    const size_t option_count = command->option_count + count_added(added);
    if (option_count > 0 || command->needs_prefix) {
        byte_queue_command(out, 1 + option_count + command->word_count);
        byte_queue_word_text(out, "Q.WITH");
        byte_queue_append(out, byte_queue_bytes(&command->options));
        append_added(added, out);
    } else {
        byte_queue_command(out, command->word_count);
    }
    byte_queue_append(out, words);
}
