/* Who asks the native HTTP interface (Basic authentication, RFC 7617), and whether it may.
 *
 * A request for keys needs what the Redis command of the same effect needs. Each function that
 * returns false has answered; all return true while there are no users.
 */
#ifndef Q_FRONT_ACL_HTTP_ACCESS_H
#define Q_FRONT_ACL_HTTP_ACCESS_H

#include "front/http/routes.h"

/* First, for every request. False also when it has to wait (login.is_waiting): then the session
 * holds the request and serves it again. */
bool http_access_admits(struct http_session *http, enum http_need need);
/* Before that, while a body is arriving: an anonymous session must log in to send a large one. A
 * refusal closes the connection. False also when it has to wait; then ask again. */
bool http_access_admits_body(struct http_session *http);
/* Instead of http_access_admits, for a request to a dialect. */
bool http_access_admits_dialect(struct http_session *http);
/* Then, if it changes the members or the shards; the request is logged. */
bool http_access_may_change_view(struct http_session *http);
/* `keyspace` is NULL when there is none of that name. */
bool http_access_has_keyspace(struct http_session *http,
                              const struct cluster_keyspace *keyspace,
                              struct bytes name);
/* The keyspace of that shard. */
bool http_access_has_shard(struct http_session *http, group_id group);
bool http_access_has_key(struct http_session *http, enum op op, struct bytes key);
/* The command, on all keys that begin with ?prefix=. */
bool http_access_has_prefix(struct http_session *http, const char *command);
/* Its user has lost rights: ends a list or a wait for changes that is under way. */
void http_access_revoke(struct http_session *http);

#endif
