/* A second connection to a peer, for messages that must not wait behind bulk data.
 *
 * It shares no queue, socket buffer, TLS stream or proxy buffer with the data connection. It is
 * dialled for the first such message, at the address that the data connection has reached, and is
 * replaced together with that connection. While it is down, the data connection takes its messages.
 */
#ifndef Q_NET_PEER_CONTROL_LINK_H
#define Q_NET_PEER_CONTROL_LINK_H

#include "net/peer/peer_link.h"

/* All zero at first. */
struct control_link {
    struct peer_link *link;      /* Owned; NULL = not dialled. */
    uint64_t data_timeouts;      /* The data link's count when it last broke. */
    uint64_t timed_out_at_ms;    /* When that count last rose. */
    uint64_t suspended_until_ms; /* It is not dialled before then. */
};

/* Returns the link that takes a control message now: the control connection, or else `data`. */
struct peer_link *control_link_choose(struct control_link *control,
                                      struct loop *loop,
                                      struct peer_link *data);
/* Call it when the data connection has broken. */
void control_link_follow_break(struct control_link *control, const struct peer_link *data);
void control_link_close(struct control_link *control);

#endif
