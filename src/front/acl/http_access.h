/* Authenticates HTTP requests (Basic authentication, RFC 7617, or the connection's certificate) and
 * checks their permissions.
 *
 * A request for keys needs the same permissions as the equivalent Redis command. A function that
 * returns false has already sent the error answer. All but http_access_has_password return true
 * while there are no users.
 */
#ifndef Q_FRONT_ACL_HTTP_ACCESS_H
#define Q_FRONT_ACL_HTTP_ACCESS_H

#include "front/http/routes.h"

/* The first check of every request. Also returns false, without an answer, if the request must wait
 * for its login or its user's maxrate; the session then holds it and serves it again later. */
bool http_access_admits(struct http_session *http, enum http_need need);
/* For a request that needs a login which a stranger cannot guess: returns whether it has a user's
 * password. Otherwise refuses it with this error, or waits like http_access_admits. */
bool http_access_has_password(struct http_session *http,
                              const char *error,
                              const char *message,
                              struct bytes detail);
/* An earlier check, while the body is arriving: an anonymous session must log in to send a large
 * body. A refusal closes the connection. Also returns false if the session must wait; call it again
 * then. */
bool http_access_admits_body(struct http_session *http);
/* Replaces http_access_admits for a request to a dialect. */
bool http_access_admits_dialect(struct http_session *http);
/* Further check for a dialect's request that changes the members or the shards. Also adds the
 * request to the audit log. */
bool http_access_may_change_view(struct http_session *http);
/* `keyspace` is NULL when there is none of that name. */
bool http_access_has_keyspace(struct http_session *http,
                              const struct cluster_keyspace *keyspace,
                              struct bytes name);
/* Checks access to the shard's keyspace. */
bool http_access_has_shard(struct http_session *http, group_id group);
bool http_access_has_key(struct http_session *http, enum op op, struct bytes key);
/* Checks that the user may run `command` on all keys that begin with the query's `prefix`. */
bool http_access_has_prefix(struct http_session *http, const char *command);
/* Call when the session's user has lost permissions. Cancels the request in progress, unless it
 * changes a user or begins a backup, and closes its connection. */
void http_access_revoke(struct http_session *http);

#endif
