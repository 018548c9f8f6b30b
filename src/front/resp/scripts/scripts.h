/* The scripting commands EVAL, EVALSHA, FCALL and SCRIPT.
 *
 * The cluster's scripts are stored in a replicated registry (db/script/registry.h), and each front
 * end caches the scripts that it has seen there. A command that needs the registry is held, with
 * all input behind it, until the registry has answered. An EVALSHA request carries only the hash,
 * and the leader looks up the text (node/router/scripts/script_texts.h). An FCALL is run as an
 * EVALSHA of the library that contains the function (function_cache.h).
 */
#ifndef Q_FRONT_RESP_SCRIPTS_SCRIPTS_H
#define Q_FRONT_RESP_SCRIPTS_SCRIPTS_H

#include "front/commands.h"

struct front;
struct script_call;

/* Returns true while the command must wait for the registry. The session is woken when the answer
 * arrives. */
bool resp_scripts_hold(struct call *call);
/* Frees the state of the current script command. Call after a command was served, and when the
 * session ends. */
void resp_scripts_release(struct resp_session *resp);
/* The number of scripts in the front end's cache, and their bytes. */
size_t resp_scripts_cached(const struct front *front);
size_t resp_scripts_cached_size(const struct front *front);

/* Call for a command that is not held. Returns true if the command is finished, with its reply
 * appended to `out`. Returns false for a script that still has to be run, and for any other
 * command. */
bool resp_scripts_reply(struct call *call, struct buf *out);
/* Adds the script's arguments to a prepared request, if the command runs a script. Returns false
 * after answering with an error. */
bool resp_scripts_prepare(struct call *call);

#endif
