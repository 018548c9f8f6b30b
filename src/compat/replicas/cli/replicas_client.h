/* A client of the dialect `replicas` (docs/reference/dialects.md): one request, one answer. */
#ifndef Q_COMPAT_REPLICAS_CLI_REPLICAS_CLIENT_H
#define Q_COMPAT_REPLICAS_CLI_REPLICAS_CLIENT_H

#include "base/bytes.h"

#include <jansson.h>

struct replicas_client {
    const char *address; /* host:port */
    const char *token;
    int timeout_ms;
};

/* `path` ends with what `rest` completes, which is percent-encoded here; an empty one is fine.
 * `body` may be NULL, and is taken over. Returns the status and the answer, which the caller owns;
 * 0, and an object whose `message` says why, when there is none. */
int replicas_call(const struct replicas_client *client,
                  const char *method,
                  const char *path,
                  struct bytes rest,
                  json_t *body,
                  json_t **out_answer);

/* The answer's `message`; never NULL. */
const char *replicas_message(const json_t *answer);

#endif
