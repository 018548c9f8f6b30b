/* /v1/{keyspace}/{key}: one key (docs/reference/http.md).
 *
 *   GET, HEAD  the value, as it is; ?inspect=1: what each replica holds
 *   PUT        the body is the value, whatever was there; the key does not expire, but for ?ttl=MS
 *   POST       the body is appended to the value; or ?increment=N, without a body, adds to a number
 *   DELETE     the key goes
 *
 * The key is all that follows the second slash, percent-decoded: it may have slashes itself.
 * Options are those of options.h, conditions those of condition.h.
 */
#ifndef Q_FRONT_HTTP_KEYS_KEYS_H
#define Q_FRONT_HTTP_KEYS_KEYS_H

#include "front/http/routes.h"

void http_key_read(struct http_session *http, const struct http_words *words);
void http_key_put(struct http_session *http, const struct http_words *words);
void http_key_post(struct http_session *http, const struct http_words *words);
void http_key_delete(struct http_session *http, const struct http_words *words);

#endif
