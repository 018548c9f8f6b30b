/* The front end's timers and background work, run after each turn of the node. */
#ifndef Q_FRONT_SESSION_TURN_H
#define Q_FRONT_SESSION_TURN_H

#include <stdint.h>

struct front;

/* Call after each turn of the node, and at front_deadline. */
void front_turn(struct front *front);
/* The monotonic time at which front_turn must run next; UINT64_MAX = no deadline. */
uint64_t front_deadline(const struct front *front);
/* Stops the background work that belongs to no session. Call before freeing the node. */
void front_stop(struct front *front);

#endif
