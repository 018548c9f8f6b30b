/* What to do with a request after a try: the rules of safe repetition, as one pure function each.
 *
 * A read may be sent again at any time. So may a write that carries a REQID, for it happens once.
 * Any other write whose answer is lost is in doubt, and ends there: even a SET, for a node that was
 * paused could carry out the first one after a later write, and undo that. An error that says that
 * nothing was done allows another try in any case (docs/reference/errors.md), but does not take
 * back the doubt of an earlier one.
 */
#ifndef Q_CLIENT_RETRY_POLICY_H
#define Q_CLIENT_RETRY_POLICY_H

#include <quorate/quorate.h>
#include <stdbool.h>

enum retry_action {
    RETRY_DONE,    /* It was answered, perhaps with an error that is final: nothing was written. */
    RETRY_MOVED,   /* Ask the node that the error names. */
    RETRY_AGAIN,   /* Send it again, after a while. */
    RETRY_HALTED,  /* Send it again at once: the node has refused another request. */
    RETRY_UNKNOWN, /* Nobody knows whether it has happened. */
    RETRY_GIVE_UP  /* Nothing was written, and the time is up. */
};

/* Of one request. */
struct tries {
    bool writes;
    bool is_repeatable; /* Carries an id; reads always are. */
    bool is_in_doubt;   /* An earlier try may have been carried out. */
};

/* A reply came. Sets tries->is_in_doubt. */
enum retry_action retry_after_reply(struct tries *tries, const struct quorate_reply *reply);
/* No reply will come of this try. `was_sent`: the server may have seen all of it. */
enum retry_action retry_after_loss(struct tries *tries, bool was_sent);
/* The time is up. `is_out`: a try is under way. */
enum retry_action retry_after_deadline(const struct tries *tries, bool is_out);
/* Whether this reply shows that the connection is halted at its node (CLIENT ON-ERROR). */
bool retry_is_halted(const struct quorate_reply *reply);

#endif
