/* Which function answers which request of the native interface.
 *
 * One table says all there is: what a path is called, what may be done there, and so also what 405
 * answers in Allow, and which parameters and headers a request may have. The lists of parameters in
 * docs/reference/openapi/native.json are generated from it
 * (tests/unit/front/http/routes_test.c).
 */
#ifndef Q_FRONT_HTTP_ROUTES_H
#define Q_FRONT_HTTP_ROUTES_H

#include "front/http/inputs.h"

#define HTTP_WORDS_MAX 2

/* What stands in a path for the {words} of its route, in their order. Borrowed. */
struct http_words {
    struct bytes at[HTTP_WORDS_MAX];
    size_t count;
};

/* Who may ask, once there are users. */
enum http_need {
    HTTP_NEED_ADMIN,  /* A user with all commands of @admin. */
    HTTP_NEED_BACKUP, /* One with those or @backup: `serve` asks for the keyspace of the shard. */
    HTTP_NEED_FULL_BACKUP, /* The same, with all keyspaces. */
    HTTP_NEED_ARCHIVER,    /* The same; such requests come every second, so they are not audited. */
    HTTP_NEED_INFO,        /* One with INFO. */
    HTTP_NEED_KEYS, /* Any user: `serve` asks for its command and keys (acl/http_access.h). */
    HTTP_NEED_NOTHING
};

struct http_route {
    enum http_method method; /* GET serves HEAD, too. */
    enum http_need need;
    /* {word} is what lies between two slashes; {key} is all that follows, and may be empty. */
    const char *path;
    void (*serve)(struct http_session *http, const struct http_words *words);
    uint64_t inputs; /* Those that `serve` honours: a sum of HTTP_TAKES. */
};

/* All of them; those of a path stand together. */
const struct http_route *http_routes(size_t *out_count);

#endif
