/* Request options of RESP commands: LEVEL, MAXSTALE, REQID, AFTER and WITHMETA.
 *
 * There are two forms (docs/decisions/0042-option-prefix.md):
 *
 *     Q.WITH LEVEL quorum SADD key a b     prefix: every argument of the command is data
 *     GET key LEVEL quorum                 trailing: never after a list of arguments
 *
 * The prefix is removed before a command is dispatched, so access control, transactions, redirects
 * and the slow log only ever see the inner command.
 */
#ifndef Q_FRONT_RESP_OPTIONS_H
#define Q_FRONT_RESP_OPTIONS_H

#include "front/commands.h"

/* Looks up the command line in call->args, which has at least one word: sets command, parent and
 * prefix, and moves args past a Q.WITH prefix. call->command is NULL for an unknown command. A
 * Q.WITH that wraps no command with options stays as it is; its handler reports the error. */
void resp_options_resolve(struct call *call);
/* Returns the level of a request that names none: the connection's or else its user's if the
 * keyspace supports it, and otherwise the keyspace's. Needs call->keyspace. */
enum level resp_options_default_level(const struct call *call);
/* Applies the options of a resolved call to call->request, and removes trailing ones from
 * call->arg_count. Needs call->keyspace. False after printing an error to call->out. */
bool resp_options_take(struct call *call, enum level default_level);
/* Returns the argument count of a resolved call without its trailing options. */
size_t resp_options_begin(const struct call *call);

#endif
