/* Commands of two words, such as `quorate member drain`: each has a table of settings of its own.
 */
#ifndef Q_SERVER_COMMANDS_SUBCOMMAND_H
#define Q_SERVER_COMMANDS_SUBCOMMAND_H

#include "cli/cluster_client.h"
#include "server/config/options.h"

struct subcommand {
    const char *name;                 /* "drain" */
    const struct option_table *table; /* Its command is both words. */
    enum cli_exit (*run)(const struct options *options, const struct cluster_client *client);
};

struct subcommands {
    const char *name; /* "member" */
    const char *purpose;
    const struct subcommand *subcommands;
    size_t count;
};

/* argv begins with the second word. Returns the exit code. */
int subcommand_run(const struct subcommands *commands,
                   int argc,
                   char *const *argv,
                   char *const *environment);

/* One command, also of a single word; argv begins behind it. */
int subcommand_run_one(const struct subcommand *command,
                       int argc,
                       char *const *argv,
                       char *const *environment);

/* The settings of those that ask a node; the others have at least "output" and "timeout-ms". */
#define SUBCOMMAND_OPTIONS                                                                         \
    {"http", OPTION_ADDRESS, false, "127.0.0.1:7481", "HTTP address of any node", 0, 0, NULL},     \
        {"output", OPTION_CHOICE,     false, "table", "form of the answer, also -o", 0,            \
         0,        "table|json|plain"},                                                            \
    {                                                                                              \
        "timeout-ms", OPTION_NUMBER, false, "15000", "how long to wait for each answer", 1,        \
            600000, NULL                                                                           \
    }

#endif
