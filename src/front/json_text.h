/* JSON that clients send and get, which may be megabytes: while it is read or printed the node
 * answers nobody.
 */
#ifndef Q_FRONT_JSON_TEXT_H
#define Q_FRONT_JSON_TEXT_H

#include "base/os/buf.h"

#include <jansson.h>

/* Values in one text: each takes some 100 to 200 bytes of memory, and may take two of the text. */
#define JSON_TEXT_VALUES_MAX 200000

/* As json_loadb; NULL also when there are more values in it. */
json_t *json_text_load(struct bytes text, size_t flags);

/* Whether it is UTF-8, which JSON text can hold as it is. */
bool json_text_is_sound(struct bytes text);

/* Appends the text in quotes, straight from the bytes: through a tree of jansson's it took three
 * times as long, and all of them once more in memory. What is no UTF-8 becomes U+FFFD, byte by
 * byte. */
void json_text_print(struct buf *out, struct bytes text);

/* The same as a string of jansson's, which the caller owns. */
json_t *json_text_of(struct bytes text);

#endif
