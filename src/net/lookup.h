/* Resolves a host name without blocking the event loop.
 *
 * getaddrinfo cannot be interrupted, and takes many seconds when a name server is unreachable. In
 * libuv's thread pool that would delay other lookups and the exit of the process. So each lookup
 * runs in a detached thread, which cleans up by itself if the lookup was cancelled.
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
    bool is_literal; /* The host is a numeric address. */
};

/* If the lookup failed, `answer` is NULL and `error` says why. Both are borrowed. */
typedef void (*lookup_done_fn)(void *context,
                               const struct lookup_answer *answer,
                               const char *error);

/* Starts a lookup; cannot fail. `done` is called once, in a later turn of the loop, after which the
 * lookup is invalid. */
struct lookup *lookup_start(struct loop *loop,
                            const struct address *address,
                            lookup_done_fn done,
                            void *context);
/* Ends a lookup that has not finished. `done` is not called. */
void lookup_cancel(struct lookup *lookup);

#endif
