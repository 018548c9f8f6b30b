/* What an error of the front end means for the commands behind it, and an earlier error for a task.
 * The router does the same for its requests (node/router/request/pipeline.h). */
#ifndef Q_FRONT_RESP_HALT_H
#define Q_FRONT_RESP_HALT_H

#include "front/resp/session.h"

/* Call it with the reply to `command`, which may be NULL. A halt spares the requests up to
 * `ticket`. */
void halt_on_error(struct resp_session *resp,
                   const struct command *command,
                   struct bytes printed,
                   uint64_t ticket);
/* Whether a task may run, in view of a halt (CLIENT ON-ERROR) or a failed write before it. If not,
 * prints the error. */
bool halt_lets_pass(struct call *call);

#endif
