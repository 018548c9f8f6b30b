#include "front/commands.h"

#include "front/resp/resp_handlers.h"
#include "front/resp/resp_info.h"
#include "front/resp/resp_publish.h"

const struct handler command_handlers[CMD_LIMIT] = {
    [CMD_COMMAND] = {.answer = answer_command},
#define SERVER(id, name, arity, flags, group, syntax, summary, how, function)                      \
    [CMD_##id] = {.how = (function)},
#include "db/commands.def"
};

start_fn call_start(const struct call *call)
{
    const struct command *command = call->command;
    if (command->id == CMD_FLUSHDB) {
        return start_flush;
    }
    if (command->id == CMD_INFO && info_counts_keys(call)) {
        return start_info;
    }
    if (command->id == CMD_PUBLISH || command->id == CMD_SPUBLISH) {
        return start_publish;
    }
    return command_handlers[command->id].start;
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

bool call_integer(struct call *call, struct bytes text, int64_t *out_value)
{
    if (!bytes_to_int64(text, out_value)) {
        resp_print_error_format(call->out, "ERR", "value is not an integer or out of range");
        return false;
    }
    return true;
}

bool call_has_no_options(struct call *call)
{
    if (call->prefix != NULL) {
        resp_print_error_format(call->out, "ERR", "'%s' takes no options", call->command->name);
    }
    return call->prefix == NULL;
}

bool call_syntax_error(struct call *call)
{
    resp_print_error_format(call->out, "ERR", "syntax error");
    return false;
}
