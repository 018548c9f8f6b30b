/* Finds the row of a call's subcommand. The result is not cached in struct call, because every
 * command would pay for that store, and few have subcommands. */
#ifndef Q_FRONT_SUBCOMMAND_H
#define Q_FRONT_SUBCOMMAND_H

#include "front/commands.h"

/* Returns NULL if the call names no subcommand, or an unknown one. call->command must not be
 * NULL. */
static inline const struct command *call_subcommand(const struct call *call)
{
    return call->command->subcommands != NULL && call->arg_count > 1
               ? commands_find_sub(call->command, call->args[1])
               : NULL;
}

/* The subcommand if there is one, else the command. */
static inline const struct command *call_row(const struct call *call)
{
    const struct command *sub = call_subcommand(call);
    return sub != NULL ? sub : call->command;
}

#endif
