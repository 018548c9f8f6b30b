/* The handlers that the SERVER rows of the command table name, and what they share. The table has
 * checked the number of arguments. */
#ifndef Q_FRONT_RESP_HANDLERS_H
#define Q_FRONT_RESP_HANDLERS_H

#include "front/commands.h"

#define DECLARE_answer(function) void function(struct call *call);
#define DECLARE_start(function)  struct resp_task *function(struct call *call);
#define SERVER(id, name, arity, flags, group, syntax, summary, how, function)                      \
    DECLARE_##how(function)
#include "db/commands.def"

void answer_command(struct call *call); /* Without a subcommand. */

/* Runs the `answer` handler of the command, or of its subcommand. */
void call_answer(struct call *call);
void call_print_unknown(const struct call *call);
/* The part of a FLUSHALL inside MULTI that is about the databases that are not selected. */
struct resp_task *start_flush_others(struct call *call);

/* These print the error themselves and return false. */
bool call_integer(struct call *call, struct bytes text, int64_t *out_value);
bool call_syntax_error(struct call *call);
bool call_arity_fits(struct call *call);
/* Makes the subcommand, if the line has one, the call's command. */
bool call_enter_subcommand(struct call *call);
/* Sets call->keyspace. */
bool call_find_keyspace(struct call *call);
/* All keys of the command in one hash slot, else CROSSSLOT (transaction.c). */
bool call_one_slot(struct call *call);
/* The requests of EXEC and WATCH are made of the connection's state (transaction.c). */
bool prepare_exec(struct call *call);
bool prepare_watch(struct call *call);

#endif
