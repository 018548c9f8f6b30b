/* All commands of the program: one table, from which come the usage text, the reference, completion
 * for shells and the manual page. */
#ifndef Q_SERVER_COMMANDS_COMMAND_TABLE_H
#define Q_SERVER_COMMANDS_COMMAND_TABLE_H

#include "server/commands/subcommand.h"
#include "server/config/options.h"

struct program_command {
    const char *name;
    const char *summary;
    /* argv without program and command. Returns the exit code. */
    int (*run)(int argc, char *const *argv, char *const *environment);
    const struct option_table *table;      /* Of the command itself; NULL = it takes nothing. */
    const struct subcommands *subcommands; /* NULL = none. */
};

/* NULL past the last one. */
const struct program_command *program_command_at(size_t place);
/* NULL: there is none of that name. */
const struct program_command *program_command_find(const char *name);

/* What can be typed: a command with its flags, or one of two words. */
typedef void (*program_visit_fn)(void *context, const struct option_table *table);
void program_each_table(program_visit_fn visit, void *context);

#endif
