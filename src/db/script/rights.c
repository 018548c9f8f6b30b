/* The caller's ACL inside a script. The node that the client talks to sends it with the script, so
 * it does not depend on how new the leader's copy of the cluster map is. */
#include "db/access_rules.h"
#include "db/script/calls.h"

static struct bytes take_word(struct bytes *words)
{
    const uint8_t *space = memchr(words->data, ' ', words->size);
    const size_t size = space != NULL ? (size_t)(space - words->data) : words->size;
    const struct bytes word = bytes_of(words->data, size);
    const size_t taken = space != NULL ? size + 1 : size;
    *words = bytes_of(words->data + taken, words->size - taken);
    return word;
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
        const struct bytes word = take_word(&words);
        if (word.size == size && memcmp(word.data, name.data, name.size) == 0 &&
            memcmp(word.data + size - sub.size, sub.data, sub.size) == 0) {
            return true;
        }
    }
    return has_all;
}

const char *script_rights_refusal(const struct request *script,
                                  const struct command *command,
                                  const struct bytes *args,
                                  size_t arg_count)
{
    const struct bytes keys = script->args[SCRIPT_ARG_KEY_PATTERNS];
    const struct bytes channels = script->args[SCRIPT_ARG_CHANNEL_PATTERNS];
    if (!has_command(script->args[SCRIPT_ARG_COMMANDS], command, args[0])) {
        return "can't run this command or subcommand";
    }
    if (keys.size > 0 && !access_has_keys_of(keys, command, args, arg_count)) {
        return "can't access at least one of the keys mentioned in the command arguments";
    }
    const bool publishes = command->op != OP_NOTHING && strcmp(command->group, "pubsub") == 0;
    return publishes && channels.size > 0 && !access_has_channel(channels, args[1], false)
               ? "can't publish to the channel mentioned in the command"
               : NULL;
}
