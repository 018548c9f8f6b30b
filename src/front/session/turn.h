/* What the front does after each turn of the node. */
#ifndef Q_FRONT_SESSION_TURN_H
#define Q_FRONT_SESSION_TURN_H

#include <stdint.h>

struct front;

/* Call it after each turn of the node, and at front_deadline. */
void front_turn(struct front *front);
/* Monotonic; UINT64_MAX = none. */
uint64_t front_deadline(const struct front *front);
/* Ends what goes on without a session. Before the node is freed. */
void front_stop(struct front *front);

#endif
