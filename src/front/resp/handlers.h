/* Declares the handlers that the SERVER rows of the command table name, and the helpers that they
 * share. The number of arguments is checked before a handler runs. */
#ifndef Q_FRONT_RESP_HANDLERS_H
#define Q_FRONT_RESP_HANDLERS_H

#include "front/commands.h"

#define DECLARE_answer(function) void function(struct call *call);
#define DECLARE_start(function)  struct resp_task *function(struct call *call);
#define SERVER(id, name, arity, flags, group, syntax, summary, how, function)                      \
    DECLARE_##how(function)
#include "db/commands.def"

void answer_command(struct call *call); /* COMMAND without a subcommand. */

/* Runs the `answer` handler of the command, or of its subcommand. */
void call_answer(struct call *call);
void call_print_unknown(const struct call *call);
/* Whether FLUSHALL would have to empty a leaderless keyspace. */
bool flushall_meets_leaderless(const struct call *call);

/* Whether the command comes from `quorate restore` (cluster/identity.c). */
bool call_is_of_restore(const struct call *call);

/* On failure, the functions below print the error and return false. */
bool call_integer(struct call *call, struct bytes text, int64_t *out_value);
bool call_syntax_error(struct call *call);
bool call_arity_fits(struct call *call);
/* Makes the subcommand, if the line has one, the call's command. */
bool call_enter_subcommand(struct call *call);
/* Checks that the node has its cluster map. */
bool call_has_map(struct call *call);
/* Sets call->keyspace. */
bool call_find_keyspace(struct call *call);
/* Checks that `keyspace` has no unfinished restore, for a command that the router does not see. */
bool call_may_use(struct call *call, const struct cluster_keyspace *keyspace);
/* Checks that all keys of the command are in one hash slot, else CROSSSLOT (transaction.c). */
bool call_one_slot(struct call *call);
/* Build the requests of EXEC and WATCH from the connection's state (transaction.c). */
bool prepare_exec(struct call *call);
bool prepare_watch(struct call *call);

/* Prints `text` as an ERR reply, and returns false. */
static inline bool call_refuse(struct call *call, const char *text)
{
    resp_print_error_format(call->out, "ERR", "%s", text);
    return false;
}

#endif
