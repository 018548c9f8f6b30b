/* Dispatches commands of two words, such as `quorate member drain`. Each has its own table of
 * flags. */
#ifndef Q_SERVER_COMMANDS_SUBCOMMAND_H
#define Q_SERVER_COMMANDS_SUBCOMMAND_H

#include "cli/connect/cluster_client.h"
#include "server/commands/cluster_options.h"

struct subcommand {
    const char *name;                 /* "drain" */
    const struct option_table *table; /* Its `command` field has both words. */
    enum cli_exit (*run)(const struct options *options, const struct cluster_client *client);
    /* Replaces `run` in a command that has only the common flags. */
    enum cli_exit (*show)(const struct cluster_client *client);
    bool is_unlocated; /* `run` calls cluster_options_locate itself if it needs a node. */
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

/* Runs one command, which may also be a single word; `argv` starts after it. If the command has
 * CLUSTER_OPTIONS and is not `is_unlocated`, a node is chosen first. Its address is in
 * client->locator, and also in client->http if the command has --http. */
int subcommand_run_one(const struct subcommand *command,
                       int argc,
                       char *const *argv,
                       char *const *environment);

/* Returns the texts of an OPTION_TEXTS as an array, which the caller owns. A text that is not UTF-8
 * becomes null, which the node refuses with an explanation. */
json_t *subcommand_list_texts(const struct options *options, const char *name);

/* The flags of subcommands that query a node. */
/* clang-format off */
#define SUBCOMMAND_OPTIONS HTTP_CLUSTER_OPTIONS, ANSWER_OPTIONS
#define ANSWER_OPTIONS                                                                             \
    {"output", OPTION_CHOICE, false, "table", "output format, also -o", 0, 0,                      \
     "table|json|plain"},                                                                          \
    {"timeout-ms", OPTION_NUMBER, false, "15000", "how long to wait for each answer", 1, 600000,   \
     NULL}
/* clang-format on */

#endif
