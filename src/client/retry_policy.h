/* Decides whether a request can safely be retried after an attempt. All functions are pure.
 *
 * A read may be retried at any time. So may a write that carries a REQID, because it is applied at
 * most once. Any other write whose reply is lost is "in doubt" and is not retried. That includes
 * SET, because a paused node could execute the first attempt after a later write and undo it. An
 * error that says nothing was done always allows a retry (docs/reference/errors.md), but does not
 * remove the doubt about an earlier attempt.
 */
#ifndef Q_CLIENT_RETRY_POLICY_H
#define Q_CLIENT_RETRY_POLICY_H

#include <quorate/quorate.h>
#include <stdbool.h>

enum retry_action {
    RETRY_DONE,  /* Answered; if with a final error, nothing was written. */
    RETRY_MOVED, /* Retry at the node that the error names. */
    RETRY_AGAIN, /* Retry after a backoff. */
    /* Retry at once: the node refused it because an earlier command on the connection failed. */
    RETRY_HALTED,
    RETRY_UNKNOWN, /* The outcome is unknown. */
    RETRY_GIVE_UP  /* Nothing was written, and the time is up. */
};

/* The retry state of one request. */
struct tries {
    bool writes;
    bool is_repeatable; /* A read, or a write with a request id. */
    bool is_in_doubt;   /* An earlier attempt may have been executed. */
};

/* Decides after a reply. May set tries->is_in_doubt. */
enum retry_action retry_after_reply(struct tries *tries, const struct quorate_reply *reply);
/* Decides when an attempt will get no reply. `was_sent`: the server may have received the whole
 * command. */
enum retry_action retry_after_loss(struct tries *tries, bool was_sent);
/* Decides when the deadline has passed. `is_out`: an attempt is in flight. */
enum retry_action retry_after_deadline(const struct tries *tries, bool is_out);
/* Whether this reply shows that the node has halted the connection: it refuses all further commands
 * until the client sends CLIENT ON-ERROR again. */
bool retry_is_halted(const struct quorate_reply *reply);

#endif
