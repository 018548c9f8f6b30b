/* The route table of the native HTTP API, which maps each request to its handler.
 *
 * The table defines the paths, their methods (and so the Allow header of a 405), and which
 * parameters and headers a request may have. The lists of parameters in
 * docs/reference/openapi/native.json are generated from it (tests/unit/front/http/routes_test.c).
 */
#ifndef Q_FRONT_HTTP_ROUTES_H
#define Q_FRONT_HTTP_ROUTES_H

#include "front/http/inputs.h"

#define HTTP_WORDS_MAX 2

/* The parts of a path that match its route's {placeholders}, in order. Borrowed. */
struct http_words {
    struct bytes at[HTTP_WORDS_MAX];
    size_t count;
};

/* The permission that a route needs, once there are users. */
enum http_need {
    HTTP_NEED_ADMIN,       /* A user with all commands of @admin. */
    HTTP_NEED_BACKUP,      /* @admin or @backup; `serve` checks the shard's keyspace. */
    HTTP_NEED_FULL_BACKUP, /* @admin or @backup, with access to all keyspaces. */
    HTTP_NEED_ARCHIVER,    /* As FULL_BACKUP, but not audited: these come every second. */
    HTTP_NEED_INFO,        /* A user who may run INFO. */
    HTTP_NEED_KEYS,        /* Any user; `serve` checks the command and keys (acl/http_access.h). */
    HTTP_NEED_NOTHING
};

struct http_route {
    enum http_method method; /* GET serves HEAD, too. */
    enum http_need need;
    /* A {placeholder} matches one path segment, but {key} matches the whole rest, which may be
     * empty. */
    const char *path;
    void (*serve)(struct http_session *http, const struct http_words *words);
    uint64_t inputs; /* The parameters and headers that `serve` honours: HTTP_TAKES bits. */
};

/* Returns all routes. The routes of one path are adjacent. */
const struct http_route *http_routes(size_t *out_count);

#endif
