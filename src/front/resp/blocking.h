/* Tracks a RESP connection's blocking command, such as BLPOP
 * (docs/decisions/0065-blocking-commands.md).
 *
 * The command starts when all earlier commands are answered, and later commands wait until it ends.
 * The connection is still read meanwhile, so that a disconnect is noticed at once.
 */
#ifndef Q_FRONT_RESP_BLOCKING_H
#define Q_FRONT_RESP_BLOCKING_H

#include "front/commands.h"

struct slot;

/* Most input that is buffered behind a blocking command before reading stops. */
#define BLOCKED_INPUT_MAX ((size_t)64 * 1024)

struct resp_blocking {
    struct slot *slot; /* The command's reply slot; NULL = no blocking command. */
    bool is_blocked;   /* The node has reported that the command is waiting. */
};

/* Returns whether the command could block, assuming that it is valid and outside a transaction. */
bool call_may_wait(const struct call *call);
/* Call just before the slot's request is submitted. */
void resp_blocking_begin(struct slot *slot);
/* Call when that request has been answered or cancelled. */
void resp_blocking_end(struct resp_session *resp);

/* Ends the blocking command with that error. Returns false if there is none. If the command is
 * already taking an element, the client gets the element instead. */
bool resp_blocking_refuse(struct resp_session *resp, const char *prefix, const char *text);
/* Like resp_blocking_refuse, but ends the command as if it had timed out. */
bool resp_blocking_time_out(struct resp_session *resp);
/* Call when the session is finishing or dropped. Ends a blocked command, and closes the connection.
 * The commands behind it are not run, since it has no result. */
void resp_blocking_stop_waiting(struct resp_session *resp);
/* Returns whether `reply` should be omitted, as Redis does, because it is the timeout of a command
 * whose client has closed its side. Listeners in cluster mode send that reply. The cancelled
 * command of a dropped connection gets no reply on any listener. */
bool resp_blocking_is_abandoned(const struct slot *slot, struct bytes reply);

#endif
