/* The table of all commands of the program. The usage text, the reference, shell completion and the
 * manual page are generated from it. */
#ifndef Q_SERVER_COMMANDS_COMMAND_TABLE_H
#define Q_SERVER_COMMANDS_COMMAND_TABLE_H

#include "server/commands/subcommand.h"
#include "server/config/options.h"

struct program_command {
    const char *name;
    const char *summary;
    /* argv without program and command. Returns the exit code. */
    int (*run)(int argc, char *const *argv, char *const *environment);
    const struct option_table *table;      /* The command's own flags; NULL = none. */
    const struct subcommands *subcommands; /* NULL = none. */
};

/* NULL past the last one. */
const struct program_command *program_command_at(size_t place);
/* Returns NULL for an unknown name. */
const struct program_command *program_command_find(const char *name);

/* Callback of program_each_table, which visits the flag table of every command and subcommand. */
typedef void (*program_visit_fn)(void *context, const struct option_table *table);
void program_each_table(program_visit_fn visit, void *context);

#endif
