/* Prints keys and values, which may be any bytes, in JSON bodies.
 *
 * A key is percent-encoded as in a path ("a%20b"), so a listed key can be used directly in a path
 * or a batch. A value is printed as "value" if it is UTF-8, else as "value_base64". Both are
 * printed without a JSON tree, because they may be megabytes.
 */
#ifndef Q_FRONT_HTTP_KEYS_VALUE_H
#define Q_FRONT_HTTP_KEYS_VALUE_H

#include "base/os/buf.h"

#include <jansson.h>

/* Appends the encoded key in quotes. */
void http_key_print(struct buf *out, struct bytes key);
/* Returns the percent-encoded key as a JSON string, which the caller owns. */
json_t *http_key_json(struct bytes key);
/* Appends the member: "value":"...". */
void http_value_print(struct buf *out, struct bytes value);

#endif
