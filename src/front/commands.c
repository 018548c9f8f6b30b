#include "front/commands.h"

#include "base/check.h"

const struct command *commands_all(size_t *out_count)
{
    *out_count = command_row_count;
    return command_rows;
}

/* Compares a name of any case with a lower-case one: <0, 0, >0. */
static int compare_name(struct bytes name, const char *lower)
{
    for (size_t i = 0; i < name.size; i++) {
        const uint8_t c = name.data[i];
        const int given = c >= 'A' && c <= 'Z' ? c - 'A' + 'a' : c;
        const int wanted = (uint8_t)lower[i];
        if (given != wanted || wanted == 0) {
            return wanted == 0 ? 1 : given - wanted;
        }
    }
    return lower[name.size] == '\0' ? 0 : -1;
}

const struct command *commands_find(struct bytes name)
{
    size_t low = 0;
    size_t high = command_row_count;
    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        const int order = compare_name(name, command_rows[middle].name);
        if (order == 0) {
            return &command_rows[middle];
        }
        if (order > 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return NULL;
}

const struct command *commands_find_sub(const struct command *command, struct bytes name)
{
    for (size_t i = 0; i < command->subcommand_count; i++) {
        if (compare_name(name, command->subcommands[i].name) == 0) {
            return &command->subcommands[i];
        }
    }
    return NULL;
}

bool command_arity_fits(const struct command *command, size_t arg_count)
{
    return command->arity >= 0 ? arg_count == (size_t)command->arity
                               : arg_count >= (size_t)-command->arity;
}

bool command_takes_options(const struct command *command)
{
    return command->prepare != NULL;
}

bool command_takes_trailing_options(const struct command *command)
{
    return command_takes_options(command) &&
           (command->arity > 0 || (command->flags & COMMAND_TRAILING) != 0);
}

void command_print_syntax(const struct command *command, struct buf *out)
{
    buf_append_text(out, command->arguments);
    if (!command_takes_trailing_options(command)) {
        return;
    }
    const char *space = command->arguments[0] == '\0' ? "" : " ";
    const char *options = "[LEVEL level] [MAXSTALE ms] [AFTER token]";
    if (op_writes(command->op)) {
        options = "[LEVEL level] [REQID id] [AFTER token]";
    } else if (command->op == OP_VERSIONS) {
        options = "[LEVEL linearizable]";
    }
    buf_append_format(out, "%s%s", space, options);
}

void command_each_key(const struct command *command,
                      size_t arg_count,
                      command_key_fn visit,
                      void *context)
{
    if (command->first_key == 0) {
        return;
    }
    Q_CHECK(command->key_step > 0);
    const size_t last =
        command->last_key < 0 ? arg_count - (size_t)-command->last_key : (size_t)command->last_key;
    for (size_t i = (size_t)command->first_key; i <= last && i < arg_count;
         i += (size_t)command->key_step) {
        visit(context, i);
    }
}
