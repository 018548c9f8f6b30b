/* Resolves a name without blocking the loop, and without anybody having to wait for the answer.
 *
 * getaddrinfo cannot be interrupted, and takes many seconds when a name server is unreachable. In
 * libuv's pool that would delay other lookups, and the end of the process. So each lookup has a
 * detached thread, which cleans up by itself when it was cancelled.
 */
#ifndef Q_NET_LOOKUP_H
#define Q_NET_LOOKUP_H

#include "net/address.h"
#include "net/loop.h"

#include <netinet/in.h>

/* Further addresses of a name are ignored. */
#define LOOKUP_ADDRESSES_MAX 16

struct lookup;

union lookup_address {
    uint8_t bytes[sizeof(struct sockaddr_in6)]; /* Zero past the address, for comparing. */
    struct sockaddr any;
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
};

struct lookup_answer {
    union lookup_address addresses[LOOKUP_ADDRESSES_MAX]; /* In the resolver's order. */
    size_t count;
    bool is_literal; /* The host is a number. */
};

/* `answer` NULL: it failed, and `error` says why. Both are borrowed. */
typedef void (*lookup_done_fn)(void *context,
                               const struct lookup_answer *answer,
                               const char *error);

/* `done` is called once, in a later turn of the loop; the lookup is gone then. Cannot fail. */
struct lookup *lookup_start(struct loop *loop,
                            const struct address *address,
                            lookup_done_fn done,
                            void *context);
/* Instead: `done` is not called. */
void lookup_cancel(struct lookup *lookup);

#endif
