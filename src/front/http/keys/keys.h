/* /v1/{keyspace}/{key}: reads and writes one key (docs/reference/http.md).
 *
 *   GET, HEAD  returns the raw value; with ?inspect=1, what each replica holds
 *   PUT        sets the value to the body; the key expires only with ?ttl=MS
 *   POST       appends the body to the value; ?increment=N, without a body, adds to a number
 *   DELETE     deletes the key
 *
 * The key is the rest of the path after the keyspace, percent-decoded, and may contain slashes.
 * options.h describes the options, and condition.h the conditions.
 */
#ifndef Q_FRONT_HTTP_KEYS_KEYS_H
#define Q_FRONT_HTTP_KEYS_KEYS_H

#include "front/http/routes.h"

void http_key_read(struct http_session *http, const struct http_words *words);
void http_key_put(struct http_session *http, const struct http_words *words);
void http_key_post(struct http_session *http, const struct http_words *words);
void http_key_delete(struct http_session *http, const struct http_words *words);

#endif
