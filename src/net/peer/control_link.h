/* A second connection to a peer, for control messages that must not wait behind bulk data.
 *
 * It shares no queue, socket buffer, TLS stream or proxy buffer with the data connection. It is
 * dialled when the first control message is sent, at the address that the data connection reached,
 * and is replaced together with that connection. While it is down, control messages use the data
 * connection.
 */
#ifndef Q_NET_PEER_CONTROL_LINK_H
#define Q_NET_PEER_CONTROL_LINK_H

#include "net/peer/peer_link.h"

/* Zero-initialise. */
struct control_link {
    struct peer_link *link;      /* Owned; NULL = not dialled. */
    uint64_t data_timeouts;      /* The data link's timeout count when it last broke. */
    uint64_t timed_out_at_ms;    /* When that count last rose. */
    uint64_t suspended_until_ms; /* No dialling before this time. */
};

/* Returns the link to use for a control message now: the control connection if it is up, else
 * `data`. */
struct peer_link *control_link_choose(struct control_link *control,
                                      struct loop *loop,
                                      struct peer_link *data);
/* Call when the data connection has broken. */
void control_link_follow_break(struct control_link *control, const struct peer_link *data);
void control_link_close(struct control_link *control);

#endif
