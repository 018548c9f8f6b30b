/* An interface that is spoken over HTTP: what a listener's requests are given to.
 *
 * DESIGN
 *
 * The session reads requests, one at a time, and writes answers; it does not know what any of them
 * mean. The native interface is one dialect, each older system's is another (src/compat).
 * Whatever the dialect, keys are read and written by requests to the node, as from every other
 * front: a dialect has words of its own, never data.
 *
 * `serve` finds the request in http->request. It either answers (front/http/answer.h), once,
 * or gives http->node_request to the node with http_ask_node and answers when that has ended. The
 * request's slices are gone by then: what is needed of them is put into http->kept before.
 */
#ifndef Q_FRONT_HTTP_DIALECT_H
#define Q_FRONT_HTTP_DIALECT_H

struct http_session;

struct http_dialect {
    const char *name;
    const char *keyspace; /* Of an older system: the name of its own; NULL = that of number 0. */
    void (*serve)(struct http_session *http);
    /* Answers bytes that are no request; the connection is closed after it. `reason` is a sentence
     * without its period. */
    void (*refuse)(struct http_session *http, int status, const char *reason);
};

/* The pages and keys of docs/reference/http.md. */
extern const struct http_dialect http_native;

#endif
