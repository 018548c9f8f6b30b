/* Entry point and subcommands of `quorate export`, for command_table.c. */
#ifndef Q_SERVER_COMMANDS_EXPORT_H
#define Q_SERVER_COMMANDS_EXPORT_H

#include "server/commands/subcommand.h"

extern const struct subcommands export_command;
int export_main(int argc, char *const *argv, char *const *environment);

#endif
