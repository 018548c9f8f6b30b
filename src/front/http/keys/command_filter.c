#include "front/http/keys/command_filter.h"

#include "base/os/heap.h"
#include "front/http/json_text.h"
#include "front/resp/options.h"

/* XREAD and XREADGROUP block only with BLOCK. Any unknown option is treated as possibly
 * blocking. */
static bool reads_streams_at_once(const struct call *call)
{
    if (call->command->id != CMD_XREAD && call->command->id != CMD_XREADGROUP) {
        return false;
    }
    for (size_t i = 1; i < call->arg_count; i++) {
        if (bytes_equal_word(call->args[i], "GROUP")) {
            i += 2;
        } else if (bytes_equal_word(call->args[i], "COUNT") ||
                   bytes_equal_word(call->args[i], "CLAIM")) {
            i++;
        } else if (!bytes_equal_word(call->args[i], "NOACK")) {
            return bytes_equal_word(call->args[i], "STREAMS");
        }
    }
    return true;
}

static bool may_block(const struct call *call)
{
    const enum command_id id = call->command->id;
    return id == CMD_Q_WATCH || id == CMD_WAIT || id == CMD_WAITAOF ||
           ((call->command->flags & COMMAND_BLOCKING) != 0 && !reads_streams_at_once(call));
}

/* `command` is the subcommand, if there is a parent. */
static bool needs_connection(const struct command *parent, const struct command *command)
{
    if (parent != NULL && parent->id == CMD_CLIENT) {
        /* The administrative subcommands act on other connections. */
        const bool is_admin =
            (command->flags & COMMAND_ADMIN) != 0 && command->id != CMD_CLIENT_NO_EVICT;
        return !is_admin && command->id != CMD_CLIENT_HELP;
    }
    return (command->flags & (COMMAND_SESSION | COMMAND_NOT_QUEUED)) != 0 ||
           command->id == CMD_Q_AFTER || command->id == CMD_Q_TOKEN;
}

static struct command_verdict refuse_command(const char *reason)
{
    return (struct command_verdict){.refusal = reason};
}

static struct command_verdict check_command(struct call *call, bool allows_server)
{
    resp_options_resolve(call);
    const struct command *parent = call->parent;
    const struct command *command = call->command;
    if (command != NULL && command->subcommands != NULL && call->arg_count > 1) {
        parent = command;
        command = commands_find_sub(parent, call->args[1]);
    }
    if (command == NULL) {
        return refuse_command(parent != NULL ? "there is no such subcommand"
                                             : "there is no such command");
    }
    if (may_block(call)) {
        return refuse_command("this command can block: send it with a Redis client");
    }
    if (needs_connection(parent, command)) {
        return refuse_command(
            "this command uses the state of its connection: send it with a Redis client");
    }
    const bool is_on_data =
        call->prefix == NULL &&
        (command_takes_options(command) || command->id == CMD_KEYS || command->id == CMD_RANDOMKEY);
    if (!is_on_data && !allows_server) {
        return refuse_command("only commands on data are possible without ?allow=server");
    }
    return (struct command_verdict){.on_data = is_on_data ? command : NULL};
}

struct command_verdict command_filter_check(const json_t *line, bool allows_server)
{
    if (!json_is_string(json_array_get(line, 0))) {
        return refuse_command(
            "a command is a list that begins with its name, such as [\"GET\", \"key\"]");
    }
    /* An argument that is not a string stays empty, so it names no command and no option. */
    struct call call = {.arg_count = json_array_size(line)};
    struct bytes *words = heap_alloc(call.arg_count * sizeof *words);
    for (size_t i = 0; i < call.arg_count; i++) {
        const json_t *word = json_array_get(line, i);
        words[i] = json_text_bytes(word);
    }
    call.args = words;
    const struct command_verdict verdict = check_command(&call, allows_server);
    heap_free(words);
    return verdict;
}
