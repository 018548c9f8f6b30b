/* The table of all commands of the program. The usage text, the reference, shell completion and the
 * manual page are generated from it. */
#ifndef Q_SERVER_COMMANDS_COMMAND_TABLE_H
#define Q_SERVER_COMMANDS_COMMAND_TABLE_H

#include "server/commands/subcommand.h"
#include "server/config/options.h"

struct program_command {
    const char *name;
    const char *summary;
    const struct subcommand *single;       /* For a command of one word; else NULL. */
    const struct subcommands *subcommands; /* NULL = none. */
    /* An entry point that is called instead of those two, or NULL. */
    int (*run)(int argc, char *const *argv, char *const *environment);
    const struct option_table *table; /* The flags that `run` takes itself; NULL = none. */
};

/* NULL past the last one. */
const struct program_command *program_command_at(size_t place);
/* Returns NULL for an unknown name. */
const struct program_command *program_command_find(const char *name);
/* `argv` omits the program and the command. Returns the exit code. */
int program_command_run(const struct program_command *command,
                        int argc,
                        char *const *argv,
                        char *const *environment);

/* Callback of program_each_table, which visits the flag table of every command and subcommand. */
typedef void (*program_visit_fn)(void *context, const struct option_table *table);
void program_each_table(program_visit_fn visit, void *context);

#endif
