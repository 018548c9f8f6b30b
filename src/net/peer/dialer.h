/* Makes TCP connections to one HOST:PORT, whose name may be slow to resolve, have several
 * addresses, or change its address.
 *
 * DESIGN
 *
 * Each attempt looks the name up again and tries its addresses in turn, starting with the one that
 * worked last. If there is an earlier answer, a slow name server is not waited for: the earlier
 * addresses are dialled while the lookup runs. A lookup that hangs is not abandoned, so a slow
 * server can still answer. Another lookup starts alongside it every two seconds, so a lost query
 * costs no more than that.
 *
 * A connection may lead to the wrong host if it was made from an old answer, or if the owner cannot
 * tell who is at the other end. The name is then looked up again while connected, and the owner is
 * told if the name no longer has that address.
 */
#ifndef Q_NET_PEER_DIALER_H
#define Q_NET_PEER_DIALER_H

#include "net/address.h"
#include "net/loop.h"

#define DIALER_REASON_SIZE 256

struct dialer;

struct dialer_owner {
    void *context;
    /* The owner takes over `fd`, which is non-blocking. */
    void (*connected)(void *context, int fd);
    /* `is_refused`: the name's current addresses were reached, and nothing listens there. */
    void (*failed)(void *context, const char *reason, bool is_refused);
    /* Whether a wrong host at the other end would go unnoticed. */
    bool (*is_in_doubt)(void *context);
    /* The name no longer resolves to the address of the last connection. */
    void (*moved)(void *context);
};

/* The caller owns the result. Cannot fail. */
struct dialer *dialer_new(struct loop *loop,
                          const struct address *address,
                          const struct dialer_owner *owner);
/* No callback is made afterwards. May be called from a callback. */
void dialer_close(struct dialer *dialer);

/* Starts one attempt, which ends with `connected` or `failed` in a later turn. With `avoids_last`,
 * the address of the last connection is tried last. */
void dialer_start(struct dialer *dialer, bool avoids_last);

#endif
