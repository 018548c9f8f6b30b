/* Checks a script's commands against the caller's ACL. The node that the client talks to sends the
 * ACL with the script, so the check does not depend on how recent the leader's copy of the cluster
 * map is. */
#include "base/check.h"
#include "db/keys/access_rules.h"
#include "db/pubsub/notification_channel.h"
#include "db/script/calls.h"

#include <stdio.h>

/* Takes the text before the first `end` byte off `text`, or all of it if there is none. */
static struct bytes take_until(struct bytes *text, uint8_t end)
{
    const uint8_t *found = text->size > 0 ? memchr(text->data, end, text->size) : NULL;
    const struct bytes part =
        bytes_of(text->data, found != NULL ? (size_t)(found - text->data) : text->size);
    *text = found != NULL ? bytes_of(found + 1, text->size - part.size - 1) : bytes_of(NULL, 0);
    return part;
}

/* A binary search among words that each end in a space, as `word` does. */
static bool has_sorted_word(struct bytes words, struct bytes word)
{
    size_t low = 0;
    size_t high = words.size;
    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        size_t start = middle;
        while (start > 0 && words.data[start - 1] != ' ') {
            start--;
        }
        size_t same = 0;
        while (start + same < words.size && words.data[start + same] == word.data[same]) {
            if (++same == word.size) {
                return true;
            }
        }
        if (start + same < words.size && words.data[start + same] < word.data[same]) {
            low = middle + 1;
            while (low < high && words.data[low - 1] != ' ') {
                low++;
            }
        } else {
            high = start;
        }
    }
    return false;
}

static bool has_word(struct bytes words, struct bytes word)
{
    while (words.size > 0) {
        if (bytes_equal(take_until(&words, ' '), word)) {
            return true;
        }
    }
    return false;
}

/* `words` are the allowed commands, or "-" and the denied ones. A subcommand is "parent|name". */
static bool has_command(struct bytes words, const struct command *command, struct bytes first)
{
    if (words.size == 0) {
        return true;
    }
    uint8_t name[2 * COMMAND_NAME_MAX + 2];
    struct writer w = writer_of(name, sizeof name);
    if (command->id >= CMD_FIRST_SUBCOMMAND) {
        write_bytes(&w, bytes_of_text(commands_find(first)->name));
        write_u8(&w, '|');
    }
    write_bytes(&w, bytes_of_text(command->name));
    write_u8(&w, ' ');
    Q_CHECK(!w.failed);
    const bool is_listed = has_sorted_word(words, bytes_of(name, writer_size(&w)));
    return is_listed != (words.data[0] == '-');
}

/* If a user is limited to some keyspaces, the list of commands includes the word "=", and a word
 * such as "=7" for each allowed database. */
static bool has_database(struct bytes command_lines, int64_t number)
{
    const struct bytes words = take_until(&command_lines, '\n');
    char word[24];
    (void)snprintf(word, sizeof word, "=%lld", (long long)number); /* Any number fits. */
    return !has_word(words, bytes_of_text("=")) || has_word(words, bytes_of_text(word));
}

static bool has_notified_keys(struct bytes keys, struct bytes channel)
{
    struct bytes key;
    return keys.size == 0 || access_allows_all_keys(keys, KEY_ACCESS_READ) ||
           (notification_key(channel, &key) && access_has_key(keys, key));
}

/* A notification channel also needs access to the keyspace and the keys that it refers to. */
static bool may_publish(const struct request *script,
                        struct bytes keys,
                        struct bytes channels,
                        struct bytes channel)
{
    if (channels.size > 0 && !access_has_channel(channels, channel, false)) {
        return false;
    }
    if (!is_notification_channel(channel)) {
        return true;
    }
    const int64_t number = notification_database(channel, false);
    return (number < 0 || has_database(script->args[SCRIPT_ARG_COMMANDS], number)) &&
           has_notified_keys(keys, channel);
}

static const char *find_refusal(const struct request *script,
                                const struct command *command,
                                const struct bytes *args,
                                size_t arg_count,
                                bool reads_any_key)
{
    static const char *const REFUSALS[] = {
        "can't run this command or subcommand",
        "can't access at least one of the keys mentioned in the command arguments",
        "can't publish to the channel mentioned in the command"};
    struct bytes command_lines = script->args[SCRIPT_ARG_COMMANDS];
    struct bytes key_lines = script->args[SCRIPT_ARG_KEY_PATTERNS];
    struct bytes channel_lines = script->args[SCRIPT_ARG_CHANNEL_PATTERNS];
    const bool publishes = command->id == CMD_PUBLISH || command->id == CMD_SPUBLISH;
    size_t closest = 0;
    /* A line for the user and one for each of its selectors. */
    for (bool has_line = true; has_line;) {
        const size_t size = command_lines.size;
        const struct bytes commands = take_until(&command_lines, '\n');
        const struct bytes keys = take_until(&key_lines, '\n');
        const struct bytes channels = take_until(&channel_lines, '\n');
        has_line = commands.size < size;
        if (!has_command(commands, command, args[0])) {
            continue;
        }
        if (keys.size > 0 && (!access_has_keys_of(keys, command, args, arg_count) ||
                              (reads_any_key && !access_allows_all_keys(keys, KEY_ACCESS_READ)))) {
            closest = closest > 1 ? closest : 1;
        } else if (publishes && arg_count > 1 && !may_publish(script, keys, channels, args[1])) {
            closest = 2;
        } else {
            return NULL;
        }
    }
    return REFUSALS[closest];
}

const char *script_rights_refusal(const struct request *script,
                                  const struct command *command,
                                  const struct bytes *args,
                                  size_t arg_count)
{
    return find_refusal(script, command, args, arg_count, false);
}

bool script_may_read_any_key(const struct request *script,
                             const struct command *command,
                             const struct bytes *args,
                             size_t arg_count)
{
    return find_refusal(script, command, args, arg_count, true) == NULL;
}
