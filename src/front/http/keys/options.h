/* Parses the keyspace and the options that all HTTP requests for keys share.
 *
 *   ?level=          how fresh a read must be, how durable a write (docs/guide/levels.md)
 *   ?maxstale=MS     for reads at level local: refuse if this node's data may be older
 *   ?wait=MS         timeout, after which the answer is 503 or 504
 *   Quorate-Token    the client's causal dependencies (front/http/keys/causal.h)
 *   Idempotency-Key  for writes: a retry with the same key gets the first attempt's answer
 *
 * An http_options_ function that takes a session and returns false or NULL has answered the request
 * with an error.
 */
#ifndef Q_FRONT_HTTP_KEYS_OPTIONS_H
#define Q_FRONT_HTTP_KEYS_OPTIONS_H

#include "front/http/session.h"

/* Longest ?wait. A waiting request holds resources in the node, so a client should rather ask
 * again. */
#define HTTP_WAIT_MAX_MS 60000

const struct cluster_keyspace *http_options_keyspace(struct http_session *http, struct bytes name);
/* Parses the options into `request`, whose op must be set. The result borrows from
 * http->request. */
bool http_options_take(struct http_session *http,
                       const struct cluster_keyspace *keyspace,
                       struct node_request *request);
bool http_options_value_fits(struct http_session *http,
                             const struct cluster_keyspace *keyspace,
                             size_t size);
/* Returns whether the body has that Content-Type, given in upper case. This protects against
 * cross-site requests: a web page can POST only a few types without a CORS preflight, which foreign
 * pages fail. So POST routes require a type that such a page cannot send. */
bool http_options_type_is(const struct http_request *request, const char *upper_type);

/* Parses a route-specific numeric query parameter; if it is absent, `out` is unchanged. Returns
 * false, without answering, if it is not a number from `least` to `most`. */
bool http_query_number(
    const struct http_session *http, const char *name, int64_t least, int64_t most, int64_t *out);
/* Appends a decoded query parameter, if present. Returns false, without answering, if it is
 * malformed. */
bool http_query_text(const struct http_session *http, const char *name, struct buf *out);

#endif
