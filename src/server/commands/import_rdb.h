/* Flags and entry point of `quorate import rdb`, for the table of subcommands in import.c. */
#ifndef Q_SERVER_COMMANDS_IMPORT_RDB_H
#define Q_SERVER_COMMANDS_IMPORT_RDB_H

#include "server/commands/subcommand.h"

extern const struct option_table import_rdb_options;
enum cli_exit import_rdb_command(const struct options *options,
                                 const struct cluster_client *client);

#endif
