/* Parses a JSON object from a client against a table of fields. Each known member is validated and
 * stored, and an unknown member is refused by name. */
#ifndef Q_FRONT_HTTP_KEYS_FIELDS_H
#define Q_FRONT_HTTP_KEYS_FIELDS_H

#include "base/bytes.h"

#include <jansson.h>

/* Largest body of an administrative request: enough for a keyspace with hundreds of split
 * points. */
#define HTTP_FIELDS_BODY_MAX ((size_t)64 * 1024)

struct http_field {
    const char *name;
    const char *expected; /* Ends the sentence "... must be". */
    /* Stores the value in `out`, the pointer given to http_fields_read. Returns false if it is
     * invalid. */
    bool (*take)(const json_t *value, void *out);
};

struct http_fields_error {
    char message[256];
    char field[64]; /* The offending member; empty if the body is not an object. */
};

/* Parses a body. An empty body has no members, and a byte order mark is skipped. On false,
 * `out_error` says why, and the contents of `out` must be discarded. */
bool http_fields_read(struct bytes body,
                      const struct http_field *fields,
                      size_t count,
                      void *out,
                      struct http_fields_error *out_error);
/* Like http_fields_read, for an object that is already parsed. */
bool http_fields_take(json_t *object,
                      const struct http_field *fields,
                      size_t count,
                      void *out,
                      struct http_fields_error *out_error);
/* Reads a whole number, even if it is written as 60000.0 or 6e4. */
bool http_fields_integer(const json_t *value, int64_t *out_number);

#endif
