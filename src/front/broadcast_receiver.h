/* Dispatches each broadcast from another node (node/links/broadcast.h) to the front-end module that
 * its first byte names. */
#ifndef Q_FRONT_BROADCAST_RECEIVER_H
#define Q_FRONT_BROADCAST_RECEIVER_H

struct front;

/* Registers the front end as its node's broadcast receiver, for the node's lifetime. It may be
 * called again. */
void front_receive_broadcasts(struct front *front);

#endif
