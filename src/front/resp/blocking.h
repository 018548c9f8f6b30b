/* A connection's blocking command (docs/decisions/0065-blocking-commands.md).
 *
 * It starts when all earlier commands are answered, and nothing behind it is served before it ends.
 * The connection is still read meanwhile, so that its end is noticed at once.
 */
#ifndef Q_FRONT_RESP_BLOCKING_H
#define Q_FRONT_RESP_BLOCKING_H

#include "front/commands.h"

struct slot;

/* Input behind a blocking command that is read before the connection is left unread. */
#define BLOCKED_INPUT_MAX ((size_t)64 * 1024)

struct resp_blocking {
    struct slot *slot; /* Of the command; NULL = there is none. */
    bool is_blocked;   /* The node has said that it waits. */
};

/* Whether the command, if it is valid and outside a transaction, is one that may wait. */
bool call_may_wait(const struct call *call);
/* The slot's request is about to be submitted; ... */
void resp_blocking_begin(struct slot *slot);
/* ... it was answered or cancelled. */
void resp_blocking_end(struct resp_session *resp);

/* Ends a blocking command with that error. False if there is none. If it is taking an element just
 * then, the client gets that instead. */
bool resp_blocking_refuse(struct resp_session *resp, const char *prefix, const char *text);
/* Likewise, as if its time were up. */
bool resp_blocking_time_out(struct resp_session *resp);
/* The session is finishing or dropped: a command that waits, now or later, is ended, and the
 * connection with it. The commands behind it are not run, since it has no result. */
void resp_blocking_stop_waiting(struct resp_session *resp);
/* A command whose client has closed its side ends as by its timeout. True if this is that reply and
 * is to be left out, as Redis does. Cluster listeners have always sent a reply. The cancelled
 * command of a dropped connection gets none on any listener. */
bool resp_blocking_is_abandoned(const struct slot *slot, struct bytes reply);

#endif
