/* What requests for keys have in common: a keyspace, and what query and head say beside the key.
 *
 *   ?level=          how fresh a read must be, how durable a write (docs/guide/levels.md)
 *   ?maxstale=MS     of reads at level local: refuse when this node's data may be older
 *   ?wait=MS         how long the answer may take, else it is 503, or 504
 *   Quorate-Token    what the client depends on (front/http/keys/causal)
 *   Idempotency-Key  of writes: a second try with the same one is answered as the first was
 *
 * Each http_options_ function that returns false, or NULL, has answered the request.
 */
#ifndef Q_FRONT_HTTP_KEYS_OPTIONS_H
#define Q_FRONT_HTTP_KEYS_OPTIONS_H

#include "front/http/session.h"

/* A client that waits for longer is better off asking again: it holds a place in the node. */
#define HTTP_WAIT_MAX_MS 60000

const struct cluster_keyspace *http_options_keyspace(struct http_session *http, struct bytes name);
/* Into `request`, whose op is known. What it borrows is of http->request. */
bool http_options_take(struct http_session *http,
                       const struct cluster_keyspace *keyspace,
                       struct node_request *request);
/* Bytes that a value may have in this keyspace, over this node. */
uint64_t http_options_value_max(const struct http_session *http,
                                const struct cluster_keyspace *keyspace);
bool http_options_value_fits(struct http_session *http,
                             const struct cluster_keyspace *keyspace,
                             size_t size);
/* Whether the body has that type ("APPLICATION/JSON"). A page in a browser may send any text to
 * this address, but only a few types of it without asking, which is answered by no permission: so
 * POST is for types that nobody's web page can send. */
bool http_options_type_is(const struct http_request *request, const char *upper_type);

/* One value of the query, for what only some requests know; *out stays as it is when there is none.
 * False, and nothing is answered: it is no number from `least` to `most`, or malformed. */
bool http_query_number(
    const struct http_session *http, const char *name, int64_t least, int64_t most, int64_t *out);
/* Appends the text, decoded. */
bool http_query_text(const struct http_session *http, const char *name, struct buf *out);

#endif
