#include "front/commands.h"

#include "base/mark.h"
#include "front/resp/commands/client_admin.h"
#include "front/resp/commands/config_change.h"
#include "front/resp/commands/info.h"
#include "front/resp/commands/publish.h"
#include "front/resp/handlers.h"

#include <stdio.h>

const struct handler command_handlers[CMD_LIMIT] = {
    [CMD_COMMAND] = {.answer = answer_command},
#define SERVER(id, name, arity, flags, group, syntax, summary, how, function)                      \
    [CMD_##id] = {.how = (function)},
#include "db/commands.def"
};

static bool names_kill(const struct call *call)
{
    return call->arg_count == 2 && bytes_equal_word(call->args[1], "KILL");
}

/* Tasks whose rows in the command table name no `start`. */
static const struct task {
    start_fn start;
    bool (*applies)(const struct call *call); /* NULL = always. */
} tasks[CMD_LIMIT] = {
    [CMD_CLIENT] = {start_client_admin, client_admin_covers_cluster},
    [CMD_CONFIG] = {start_config_change, config_sets_notifications},
    [CMD_FLUSHDB] = {.start = start_flush},
    [CMD_FUNCTION] = {.start = start_function},
    [CMD_INFO] = {start_info, info_counts_keys},
    [CMD_PUBLISH] = {.start = start_publish},
    [CMD_SCRIPT] = {start_script_kill, names_kill},
    [CMD_SPUBLISH] = {.start = start_publish},
};

start_fn call_start(const struct call *call)
{
    const struct task *task = &tasks[call->command->id];
    return task->start != NULL && (task->applies == NULL || task->applies(call))
               ? task->start
               : command_handlers[call->command->id].start;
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
        return call_refuse(call, "value is not an integer or out of range");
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
    return call_refuse(call, "syntax error");
}

/* Redis' text, so that people and libraries recognise it. */
void call_print_unknown(const struct call *call)
{
    const struct bytes *args = call->args;
    Q_MARK(FRONT_UNKNOWN_COMMAND);
    char text[400];
    size_t at = 0;
    const size_t name_size = args[0].size < 128 ? args[0].size : 128;
    at += (size_t)snprintf(text, sizeof text,
                           "unknown command '%.*s', with args beginning with: ", (int)name_size,
                           (const char *)args[0].data);
    const size_t args_end = at + 128;
    for (size_t i = 1; i < call->arg_count && at < args_end; i++) {
        const size_t room = args_end - at;
        const size_t size = args[i].size < room ? args[i].size : room;
        at += (size_t)snprintf(text + at, sizeof text - at, "'%.*s' ", (int)size,
                               (const char *)args[i].data);
    }
    resp_print_error_format(call->out, "ERR", "%s", text);
}

static void print_unknown_sub(struct buf *out, const struct command *parent, struct bytes name)
{
    const bool has_help = commands_find_sub(parent, bytes_of_text("help")) != NULL;
    const int size = (int)(name.size < 128 ? name.size : 128);
    resp_print_error_format(out, "ERR", "unknown subcommand '%.*s' of '%s'%s", size,
                            (const char *)name.data, parent->name,
                            has_help ? "; its subcommand HELP lists them" : "");
}

bool call_enter_subcommand(struct call *call)
{
    const struct command *parent = call->command;
    if (parent->subcommands == NULL || call->arg_count < 2) {
        return true;
    }
    const struct command *command = commands_find_sub(parent, call->args[1]);
    if (command == NULL) {
        print_unknown_sub(call->out, parent, call->args[1]);
        return false;
    }
    call->parent = parent;
    call->command = command;
    return call_arity_fits(call);
}

void call_answer(struct call *call)
{
    if (call_enter_subcommand(call)) {
        command_handlers[call->command->id].answer(call);
    }
}
