/* A dialect is an API spoken over HTTP: the handler to which a listener's requests are passed.
 *
 * DESIGN
 *
 * The session reads requests one at a time and writes answers, without interpreting them. The
 * native API is one dialect, and each older system's API is another (src/compat). Every dialect
 * reads and writes keys by requests to the node, as the other front ends do, and stores no data
 * itself.
 *
 * `serve` finds the request in http->request. It either answers once (front/http/answer.h), or
 * submits http->node_request with http_ask_node and answers when that completes. The request's
 * slices are invalid by then, so whatever is needed from them must first be copied to http->kept.
 */
#ifndef Q_FRONT_HTTP_DIALECT_H
#define Q_FRONT_HTTP_DIALECT_H

#include <stdbool.h>

struct http_session;

struct http_dialect {
    const char *name;
    const char *keyspace; /* Name of an older system's own keyspace; NULL = keyspace 0. */
    void (*serve)(struct http_session *http);
    /* Answers a request that is malformed or not admitted, as the older system words its errors.
     * `reason` is a sentence without its period. NULL = as the native API does. */
    void (*refuse)(struct http_session *http, int status, const char *reason);
    /* For a port that has no users: whether the request has a login that no web page can know
     * (front/http/origin.h). May be NULL. */
    bool (*has_login)(const struct http_session *http);
};

/* Quorate's own HTTP API (docs/reference/http.md). */
extern const struct http_dialect http_native;

#endif
