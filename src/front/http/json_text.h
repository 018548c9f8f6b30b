/* Parses and prints the JSON that clients send and receive. A text may have megabytes, and the node
 * serves nobody else meanwhile, so both must be cheap and bounded. */
#ifndef Q_FRONT_HTTP_JSON_TEXT_H
#define Q_FRONT_HTTP_JSON_TEXT_H

#include "front/http/json_scan.h"

#include <jansson.h>

/* Most values in one text. Each takes 100 to 200 bytes in a tree, but as few as two in the text. */
#define JSON_TEXT_VALUES_MAX 200000

/* Like json_loadb, but refuses a text with too many values before building any of the tree. Returns
 * NULL, with `out_fault` filled in, on failure. The caller owns the result. */
json_t *json_text_parse(struct bytes text, size_t flags, struct json_fault *out_fault);
/* json_text_parse for a caller that does not report the reason. */
json_t *json_text_load(struct bytes text, size_t flags);

#define JSON_TEXT_PLACE_SIZE 64

/* "line 2, column 7" for the byte `at` of a fault, counting characters from 1. Returns `out`. */
const char *json_text_place(struct bytes text, size_t at, char out[JSON_TEXT_PLACE_SIZE]);

/* Returns whether the text is valid UTF-8. */
bool json_text_is_sound(struct bytes text);

/* Appends the text as a JSON string. Each byte of invalid UTF-8 becomes U+FFFD. This prints
 * directly, because going through jansson takes three times as long and an extra copy. */
void json_text_print(struct buf *out, struct bytes text);

/* Appends a stored value for a dialect whose values are JSON: JSON as it is, other text as a
 * string. False, with nothing appended, when it is not UTF-8. */
bool json_text_print_stored(struct buf *out, struct bytes stored);

/* Returns the text as a jansson string, with invalid UTF-8 replaced by U+FFFD. The caller owns the
 * result. */
json_t *json_text_of(struct bytes text);

/* Returns the bytes in base64, as a string. The caller owns the result. */
json_t *json_text_base64(struct bytes bytes);

/* Returns UTF-8 as a string, and other bytes as {"base64": ...}. The caller owns the result. */
json_t *json_text_or_base64(struct bytes bytes);

/* Returns the bytes of a JSON string, borrowed from it; no bytes for any other value, or NULL. */
static inline struct bytes json_text_bytes(const json_t *value)
{
    return bytes_of(json_string_value(value), json_string_length(value));
}

#endif
