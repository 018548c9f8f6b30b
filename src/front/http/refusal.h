/* What the words of the node's errors are over HTTP (docs/reference/errors.md). */
#ifndef Q_FRONT_HTTP_REFUSAL_H
#define Q_FRONT_HTTP_REFUSAL_H

#include "front/http/session.h"

struct http_refusal {
    int status;
    const char *error;   /* A stable word, ... */
    const char *message; /* ... and a sentence. */
};

/* `text` is an error of the node: "PREFIX message". What is not known better is 400. */
struct http_refusal http_refusal_of(struct bytes text);
/* Answers with it; `text` is the detail. */
void http_refuse(struct http_session *http, struct bytes text);

#endif
