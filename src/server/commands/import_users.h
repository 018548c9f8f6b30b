/* Flags and entry point of `quorate import users`, for the table of subcommands in import.c. */
#ifndef Q_SERVER_COMMANDS_IMPORT_USERS_H
#define Q_SERVER_COMMANDS_IMPORT_USERS_H

#include "server/commands/subcommand.h"

extern const struct option_table import_users_options;
enum cli_exit import_users_command(const struct options *options,
                                   const struct cluster_client *client);

#endif
