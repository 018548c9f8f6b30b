/* Reads and writes the header Quorate-Token, which carries a client's causal dependencies. In Raft
 * keyspaces, an answer has a token only if the request sent one (at first the empty token) or used
 * level causal.
 *
 * Unlike a Redis connection, an HTTP connection keeps no token between requests, because proxies
 * share connections among clients. Each client sends back the Quorate-Token of the last answer that
 * it has seen.
 */
#ifndef Q_FRONT_HTTP_KEYS_CAUSAL_H
#define Q_FRONT_HTTP_KEYS_CAUSAL_H

#include "front/http/session.h"

/* Parses the request's token into http->token, replacing the previous one. Returns false after
 * answering with an error. */
bool http_causal_take(struct http_session *http,
                      const struct cluster_keyspace *keyspace,
                      enum level level);
/* Adds Quorate-Token and Quorate-Level to the next answer, if the node request had a token. */
void http_causal_add_header(struct http_session *http, const struct node_request *request);

#endif
