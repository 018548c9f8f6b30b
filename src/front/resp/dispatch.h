/* Serves one parsed command of a RESP session, and puts its reply in line: answered by the front,
 * queued in a transaction, run as a task, or submitted to the node. session.h has the rules
 * of order and back pressure. */
#ifndef Q_FRONT_RESP_DISPATCH_H
#define Q_FRONT_RESP_DISPATCH_H

#include "front/resp/session.h"

/* What consecutive commands on data share. Valid until the node's next event or turn. */
struct dispatch_batch {
    struct call_scope scope;
    size_t output_limit;
    const struct command *last; /* Of its last request, if that is in flight; else NULL. */
    uint64_t began_us;
    bool may_repeat;  /* `call` is a read that is prepared for any key. */
    struct call call; /* The command being served, or the last one. */
};

void dispatch_begin_batch(const struct resp_session *resp, struct dispatch_batch *out_batch);
/* Serves the command in resp->args, and replaces the batch if the command ends it. False when the
 * command has to wait. */
bool dispatch_command(struct resp_session *resp, struct dispatch_batch *batch);
/* Answers the next command, which cannot be read, with that error, and closes the connection. */
void dispatch_refuse_input(struct resp_session *resp, struct bytes printed);
/* The session has served what it can: passes its turn on to a connection that waits. */
void dispatch_end_input(struct resp_session *resp);
/* Cancels what is in flight, before the session is freed. */
void dispatch_cancel_all(struct resp_session *resp);

#endif
