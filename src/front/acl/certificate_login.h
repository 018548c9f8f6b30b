/* Logs sessions in by the certificates of their TLS connections.
 *
 * The rule `cert=NAME` ties a user to a name. A session acts as the enabled user that is tied to a
 * name of its certificate, unless it logs in by a password. A certificate with the names of several
 * users logs nobody in, because their order in it means nothing.
 */
#ifndef Q_FRONT_ACL_CERTIFICATE_LOGIN_H
#define Q_FRONT_ACL_CERTIFICATE_LOGIN_H

#include "base/os/buf.h"

struct cluster_user;
struct directory;
struct session;

/* Call when the session has been shown a certificate, before any input. `names` are separated by
 * spaces, and copied. `fault` is NULL, or a static text that says why the certificate is not valid;
 * it then has no names. */
void certificate_login_begin(struct session *session, const char *names, const char *fault);
/* Gives a new session the login of `from`, if that is by a certificate. */
void certificate_login_inherit(struct session *session, const struct session *from);
/* Ends the session's login. It then has the user of its certificate, or none. */
void certificate_login_resume(struct session *session);
/* Call when the users have changed, while the former ones still exist. Returns true if that ends
 * the session's login by its certificate. */
bool certificate_login_recheck(struct session *session);
/* For a session that is refused for lack of a login: appends why its certificate has not helped, if
 * it has one and some user is tied to a name. */
void certificate_login_explain(const struct session *session, struct buf *out);

/* Returns another user that is tied to one of the names of `user`, or NULL. Borrowed. */
const struct cluster_user *certificate_find_rival(const struct directory *directory,
                                                  const struct cluster_user *user);
/* Call when the directory has new users, before any session is rechecked. */
void certificate_index_users(struct directory *directory);

#endif
