/* What a request depends on, and what its answer tells. In raft keyspaces only those are told who
 * show a token, the empty one at first, or read at level causal.
 *
 * The requests of a connection are no session, as those of a Redis client are: proxies share
 * connections among clients. A client sends back the Quorate-Token of the last answer it has seen.
 */
#ifndef Q_FRONT_HTTP_KEYS_CAUSAL_H
#define Q_FRONT_HTTP_KEYS_CAUSAL_H

#include "front/http/session.h"

/* Into http->token, which is emptied before. False: answered. */
bool http_causal_take(struct http_session *http,
                      const struct cluster_keyspace *keyspace,
                      enum level level);
/* Quorate-Token and Quorate-Level go with the next answer, if this request to the node had a token.
 */
void http_causal_add_header(struct http_session *http, const struct node_request *request);

#endif
