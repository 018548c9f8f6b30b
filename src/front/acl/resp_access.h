/* Whether the user of a RESP session may do what it asks for. Only while front->checks_access.
 *
 * Every command passes resp_access_check. Which arguments are keys is known when the options are
 * taken off: so whatever becomes a request, is queued or explained passes resp_access_has_keys,
 * too.
 */
#ifndef Q_FRONT_ACL_RESP_ACCESS_H
#define Q_FRONT_ACL_RESP_ACCESS_H

#include "front/resp/session.h"

enum access_verdict {
    ACCESS_GRANTED,
    ACCESS_HELD,   /* Ask again when the session is woken. */
    ACCESS_REFUSED /* The error is in resp->scratch. */
};

enum access_verdict resp_access_check(struct call *call);
/* False after printing an error to call->out. */
bool resp_access_has_keys(struct call *call);
/* Prints OK if that user could run the command in this session, else why not. */
void resp_access_dry_run(struct call *call, const struct user *user);
/* Whether it may publish there. This one whether access is checked or not. */
bool resp_access_has_channel(const struct resp_session *resp, struct bytes channel);
/* Closes a connection that sends much before it has logged in. */
void resp_access_limit_input(struct resp_session *resp);
/* Its user has lost rights, or the login is void: ends what was begun with them. */
void resp_access_revoke(struct resp_session *resp, bool is_logged_out);

/* Serves the credentials of AUTH or HELLO, which may have none. False after printing an error.
 * This one whether access is checked or not. */
bool resp_access_log_in(struct call *call);

#endif
