/* A blocking HTTP client for the dialect `replicas` (docs/reference/dialects.md). */
#ifndef Q_COMPAT_REPLICAS_CLI_REPLICAS_CLIENT_H
#define Q_COMPAT_REPLICAS_CLI_REPLICAS_CLIENT_H

#include "base/bytes.h"

#include <jansson.h>

struct replicas_client {
    const char *address; /* host:port */
    const char *token;
    int timeout_ms;
};

/* Sends one request to `path` followed by `rest`, which is percent-encoded here and may be empty.
 * Takes ownership of `body`, which may be NULL. Returns the HTTP status, with the JSON answer in
 * `out_answer`, which the caller owns. If no JSON answer arrives, returns 0 and an object whose
 * `message` gives the reason. */
int replicas_call(const struct replicas_client *client,
                  const char *method,
                  const char *path,
                  struct bytes rest,
                  json_t *body,
                  json_t **out_answer);

/* The answer's `message`; never NULL. */
const char *replicas_message(const json_t *answer);

#endif
