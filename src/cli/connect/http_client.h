/* A minimal blocking HTTP client, with which the CLI sends requests to nodes.
 *
 * It uses libcurl, which is loaded at the first call, so a node that only serves never maps libcurl
 * or the thirty libraries that it needs. One deadline covers name lookup, connecting, sending and
 * receiving.
 */
#ifndef Q_CLI_CONNECT_HTTP_CLIENT_H
#define Q_CLI_CONNECT_HTTP_CLIENT_H

#include "base/os/buf.h"

struct http_answer {
    int status;
    struct buf body; /* The caller frees it with buf_deinit. */
};

/* Connections that stay open between calls, for one thread at a time. */
struct http_pool;
struct http_pool *http_pool_new(void);
void http_pool_free(struct http_pool *pool);

struct http_call {
    const char *address; /* host:port */
    const char *method;
    const char *path; /* Percent-encoded by the caller. */
    /* Extra header lines, each with its CR LF, sent instead of the login; NULL = none. */
    const char *headers;
    struct bytes body; /* JSON; not for GET. */
    int timeout_ms;
    /* Nodes of any other cluster answer 421; NULL or empty = any cluster. */
    const char *cluster_id;
    /* If NULL, the call uses a new connection. If a pooled connection turns out to be closed, the
     * request is sent again, so it must be safe to repeat. */
    struct http_pool *pool;
};

/* Returns Q_OK for any HTTP status. Otherwise sets `error` and returns Q_EINVAL (bad address),
 * Q_EUNAVAILABLE (cannot connect), Q_EUNKNOWN (no answer in time), Q_EPROTO (not HTTP) or
 * Q_ETOOBIG. */
int http_call(const struct http_call *call,
              struct http_answer *out_answer,
              char *error,
              size_t error_size);
/* Calls http_call for a plain GET. */
int http_get(const char *address,
             const char *path,
             int timeout_ms,
             struct http_answer *out_answer,
             char *error,
             size_t error_size);

#endif
