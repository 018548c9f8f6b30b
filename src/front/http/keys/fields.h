/* The members of a JSON object that a client sent: each known one is checked and taken, and
 * whatever else there is refused by its name.
 */
#ifndef Q_FRONT_HTTP_KEYS_FIELDS_H
#define Q_FRONT_HTTP_KEYS_FIELDS_H

#include "base/bytes.h"

#include <jansson.h>

/* Bodies of administration: a keyspace with some hundreds of split points. */
#define HTTP_FIELDS_BODY_MAX ((size_t)64 * 1024)

struct http_field {
    const char *name;
    const char *expected; /* Ends the sentence "... must be". */
    /* Takes it into `out`, which the caller of http_fields_read gave. False: it is not that. */
    bool (*take)(const json_t *value, void *out);
};

struct http_fields_error {
    char message[256];
    char field[64]; /* Which one; empty when the body is no object at all. */
};

/* Reads a body; an empty one has no members, and a byte order mark is skipped. False: `out_error`
 * says why, and what was taken so far is worth nothing. */
bool http_fields_read(struct bytes body,
                      const struct http_field *fields,
                      size_t count,
                      void *out,
                      struct http_fields_error *out_error);
/* The same of an object that was read already. */
bool http_fields_take(json_t *object,
                      const struct http_field *fields,
                      size_t count,
                      void *out,
                      struct http_fields_error *out_error);
/* A whole number, also if it is written as 60000.0 or 6e4. */
bool http_fields_integer(const json_t *value, int64_t *out_number);

#endif
