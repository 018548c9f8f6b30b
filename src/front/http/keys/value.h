/* Keys and values in JSON bodies, whatever bytes they are made of.
 *
 * A key is written as in a path: "a%20b". So it can be put there, and one that was listed can be
 * used in a batch. A value is "value" when it is UTF-8, else "value_base64". Both are printed
 * straight from the bytes: they may be megabytes.
 */
#ifndef Q_FRONT_HTTP_KEYS_VALUE_H
#define Q_FRONT_HTTP_KEYS_VALUE_H

#include "base/os/buf.h"

/* Appends the key as it stands in a path. One with a segment "." or ".." has its dots and slashes
 * encoded too, or a client would resolve it to another key. */
void http_key_encode(struct buf *out, struct bytes key);
/* The same in quotes. */
void http_key_print(struct buf *out, struct bytes key);
/* Appends the member: "value":"...". */
void http_value_print(struct buf *out, struct bytes value);

#endif
