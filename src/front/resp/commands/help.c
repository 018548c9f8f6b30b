/* The HELP subcommand of any command, made from the command table. */
#include "front/resp/handlers.h"
#include "front/resp/print.h"

static void print_line(struct call *call, struct buf *line)
{
    resp_print_status(call->out, buf_bytes(line));
    buf_clear(line);
}

void answer_help(struct call *call)
{
    const struct command *parent = call->parent;
    struct buf line = {0};
    resp_print_array(call->out, 1 + 2 * parent->subcommand_count);
    buf_append_format(&line, "%s <subcommand> [<arg> ...]. Subcommands:", parent->name);
    for (uint8_t *at = line.data; *at >= 'a' && *at <= 'z'; at++) {
        *at = (uint8_t)(*at - 'a' + 'A');
    }
    print_line(call, &line);
    for (size_t i = 0; i < parent->subcommand_count; i++) {
        const struct command *command = &parent->subcommands[i];
        buf_append_format(&line, "%s %s", command->name, command->arguments);
        print_line(call, &line);
        buf_append_format(&line, "    %s", command->summary);
        print_line(call, &line);
    }
    buf_deinit(&line);
}
