/* Maps the node's error replies to HTTP statuses and error codes (docs/reference/errors.md). */
#ifndef Q_FRONT_HTTP_REFUSAL_H
#define Q_FRONT_HTTP_REFUSAL_H

#include "front/http/session.h"

struct http_refusal {
    int status;
    const char *error;   /* A stable error code. */
    const char *message; /* A sentence for people. */
};

/* `text` is an error reply of the node: "PREFIX message". An unknown prefix gives 400. */
struct http_refusal http_refusal_of(struct bytes text);
/* Answers with the refusal for `text`, which also becomes the answer's detail. */
void http_refuse(struct http_session *http, struct bytes text);

#endif
