/* EVAL, EVALSHA, FCALL and SCRIPT.
 *
 * The cluster's scripts are in a registry (db/script/registry.h), and each front caches those that
 * it has seen there. A command that needs the registry is held, with all input behind it, until the
 * answer has come. From cluster version 3 on the request of an EVALSHA carries only the hash, and
 * the leader finds the text (node/router/scripts/script_texts.h). An FCALL is an EVALSHA of the
 * library that has the function (function_cache.h).
 */
#ifndef Q_FRONT_RESP_SCRIPTS_SCRIPTS_H
#define Q_FRONT_RESP_SCRIPTS_SCRIPTS_H

#include "front/commands.h"

struct front;
struct script_call;

/* True while the command must wait for the registry; the session is woken then. */
bool resp_scripts_hold(struct call *call);
/* After a command was served, and when the session ends. */
void resp_scripts_release(struct resp_session *resp);
/* How many scripts the front has in its cache. */
size_t resp_scripts_cached(const struct front *front);

/* For a command that was not held. True: it ends with the reply that was appended to `out`. False:
 * it is a script that is to be run, or another command. */
bool resp_scripts_reply(struct call *call, struct buf *out);
/* Completes a prepared request, if it runs a script. False after printing an error. */
bool resp_scripts_prepare(struct call *call);

#endif
