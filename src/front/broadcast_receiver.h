/* Hands each broadcast (node/links/broadcast.h) to the part of the front that it is for, by its
 * first byte. */
#ifndef Q_FRONT_BROADCAST_RECEIVER_H
#define Q_FRONT_BROADCAST_RECEIVER_H

struct front;

/* Makes the front its node's receiver, for as long as the node lives. It may be called again. */
void front_receive_broadcasts(struct front *front);

#endif
