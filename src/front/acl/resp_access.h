/* Checks the permissions of RESP sessions. Unless noted, call these only while front->checks_access
 * is set.
 *
 * Every command passes resp_access_check. Which arguments are keys is known only after the options
 * have been removed, so a command that becomes a request, is queued or is explained also passes
 * resp_access_has_keys.
 */
#ifndef Q_FRONT_ACL_RESP_ACCESS_H
#define Q_FRONT_ACL_RESP_ACCESS_H

#include "front/resp/session.h"

enum access_verdict {
    ACCESS_GRANTED,
    ACCESS_HELD,   /* Ask again when the session is woken. */
    ACCESS_REFUSED /* The error is in resp->scratch. */
};

/* Also call it while the session is not bound to a user (usage.h). */
enum access_verdict resp_access_check(struct call *call);
/* False after printing an error to call->out. */
bool resp_access_has_keys(struct call *call);
/* Prints OK if that user could run the command in this session, else why not. */
void resp_access_dry_run(struct call *call, const struct user *user);
/* Closes a connection that sends too much input before it has logged in. */
void resp_access_limit_input(struct resp_session *resp);
/* Call when the session's user has lost permissions or its login has become invalid. Ends the
 * subscriptions, waits and transaction that the session has begun. If a command in flight may be
 * forbidden now, cancels all and closes the connection. `before` is the user as it was. */
void resp_access_revoke(struct resp_session *resp, const struct user *before, bool is_logged_out);

/* Logs in with the credentials of AUTH or HELLO; HELLO may have none. Returns false after printing
 * an error. Safe to call whether or not access is checked. */
bool resp_access_log_in(struct call *call);

#endif
