/* JSON that clients send and get, which may be megabytes: while it is read or printed the node
 * answers nobody.
 */
#ifndef Q_FRONT_HTTP_JSON_TEXT_H
#define Q_FRONT_HTTP_JSON_TEXT_H

#include "front/http/json_scan.h"

#include <jansson.h>

/* Values in one text: each takes some 100 to 200 bytes of memory, and may take two of the text. */
#define JSON_TEXT_VALUES_MAX 200000

/* As json_loadb, but a text with more values is refused before any of the tree is built. NULL fills
 * `out_fault`. The caller owns the result. */
json_t *json_text_parse(struct bytes text, size_t flags, struct json_fault *out_fault);
/* The same for a caller that does not report the reason. */
json_t *json_text_load(struct bytes text, size_t flags);

#define JSON_TEXT_PLACE_SIZE 64

/* "line 2, column 7" for the byte `at` of a fault, counting characters from 1. Returns `out`. */
const char *json_text_place(struct bytes text, size_t at, char out[JSON_TEXT_PLACE_SIZE]);

/* Whether it is UTF-8, which JSON text can hold as it is. */
bool json_text_is_sound(struct bytes text);

/* Appends the text in quotes, straight from the bytes: through a tree of jansson's it took three
 * times as long, and all of them once more in memory. What is no UTF-8 becomes U+FFFD, byte by
 * byte. */
void json_text_print(struct buf *out, struct bytes text);

/* Appends a stored value for a dialect whose values are JSON: JSON as it is, other text as a
 * string. False, with nothing appended, when it is not UTF-8. */
bool json_text_print_stored(struct buf *out, struct bytes stored);

/* What json_text_print prints, as a string of jansson's, which the caller owns. */
json_t *json_text_of(struct bytes text);

/* Returns UTF-8 as a string, and other bytes as {"base64": ...}. The caller owns the result. */
json_t *json_text_or_base64(struct bytes bytes);

#endif
