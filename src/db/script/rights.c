/* The caller's ACL inside a script. The node that the client talks to sends it with the script, so
 * it does not depend on how new the leader's copy of the cluster map is. */
#include "db/access_rules.h"
#include "db/script/calls.h"

/* Takes what stands before the first `end`, or all. */
static struct bytes take_until(struct bytes *text, uint8_t end)
{
    const uint8_t *found = text->size > 0 ? memchr(text->data, end, text->size) : NULL;
    const struct bytes part =
        bytes_of(text->data, found != NULL ? (size_t)(found - text->data) : text->size);
    *text = found != NULL ? bytes_of(found + 1, text->size - part.size - 1) : bytes_of(NULL, 0);
    return part;
}

/* Subcommands are listed as "parent|name". */
static bool has_command(struct bytes words, const struct command *command, struct bytes first)
{
    const bool is_sub = command->id >= CMD_FIRST_SUBCOMMAND;
    const struct bytes name = bytes_of_text(is_sub ? commands_find(first)->name : command->name);
    const struct bytes sub = bytes_of_text(command->name);
    const size_t size = name.size + (is_sub ? 1 + sub.size : 0);
    const bool has_all = words.size == 0;
    while (words.size > 0) {
        const struct bytes word = take_until(&words, ' ');
        if (word.size == size && memcmp(word.data, name.data, name.size) == 0 &&
            memcmp(word.data + size - sub.size, sub.data, sub.size) == 0) {
            return true;
        }
    }
    return has_all;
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
        } else if (publishes && channels.size > 0 &&
                   !access_has_channel(channels, args[1], false)) {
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
