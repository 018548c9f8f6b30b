/* Makes TCP connections to one HOST:PORT, whose name may be slow to resolve, have several
 * addresses, or move.
 *
 * DESIGN
 *
 * Each attempt looks the name up anew and tries its addresses in turn, beginning with the one that
 * worked last. The name server is never waited for when there is an earlier answer: that is dialled
 * while the lookup runs. A lookup that hangs is not abandoned, so a slow server still gets to
 * answer; another one starts beside it every two seconds, so a lost query costs no more than that.
 *
 * A connection made from an old answer, or one whose owner cannot tell who is at the other end, may
 * lead to the wrong host. The name is then looked up again while connected, and the owner is told
 * when it no longer has that address.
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
    /* The name no longer has the address of the last connection. */
    void (*moved)(void *context);
};

/* The caller owns it. Cannot fail. */
struct dialer *dialer_new(struct loop *loop,
                          const struct address *address,
                          const struct dialer_owner *owner);
/* No callback comes after it; may be called from one. */
void dialer_close(struct dialer *dialer);

/* One attempt, which ends in `connected` or `failed` in a later turn. `avoids_last`: try the
 * address of the last connection after all others. */
void dialer_start(struct dialer *dialer, bool avoids_last);

#endif
