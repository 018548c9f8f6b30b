/* One HTTP request to a node and its answer: what administration commands need, and no more.
 *
 * On libcurl, which is loaded at the first call: a node that only serves never maps it, or the
 * thirty libraries that it needs. Blocking, with one deadline over everything: looking up,
 * connecting, sending, receiving.
 */
#ifndef Q_CLI_CONNECT_HTTP_CLIENT_H
#define Q_CLI_CONNECT_HTTP_CLIENT_H

#include "base/os/buf.h"

struct http_answer {
    int status;
    struct buf body; /* Owned by the caller: buf_deinit. */
};

/* Connections that stay open between calls, for one thread at a time. */
struct http_pool;
struct http_pool *http_pool_new(void);
void http_pool_free(struct http_pool *pool);

struct http_call {
    const char *address; /* host:port */
    const char *method;
    const char *path;    /* Percent-encoded by the caller. */
    const char *headers; /* More of them, each a whole line with its CR LF; NULL = none. */
    struct bytes body;   /* JSON; not for GET. */
    int timeout_ms;
    const char *cluster_id; /* Nodes of any other answer 421; NULL or empty = any cluster. */
    /* NULL = a connection of its own. If a kept one turns out to be closed, the request is sent
     * again, so it must be safe to repeat. */
    struct http_pool *pool;
};

/* Q_OK whatever the status; Q_EINVAL (bad address), Q_EUNAVAILABLE
 * (nobody there), Q_EUNKNOWN (no answer in time), Q_EPROTO (not HTTP), Q_ETOOBIG: `error` then says
 * what. */
int http_call(const struct http_call *call,
              struct http_answer *out_answer,
              char *error,
              size_t error_size);
/* The same for a GET without more ado. */
int http_get(const char *address,
             const char *path,
             int timeout_ms,
             struct http_answer *out_answer,
             char *error,
             size_t error_size);

#endif
