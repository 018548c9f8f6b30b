/* Sends the write that creates a blocked XREADGROUP's consumer, so that XINFO shows it. The write
 * takes no stream entry, so it runs independently of the waiter's other requests, and its failure
 * is ignored. */
#ifndef Q_NODE_ROUTER_BLOCKING_CONSUMER_REGISTRATION_H
#define Q_NODE_ROUTER_BLOCKING_CONSUMER_REGISTRATION_H

#include "node/router/blocking/waits.h"

/* Returns the memory that the waiter's registration may take. */
size_t registration_memory(const struct waiter *waiter);
/* Schedules the registration. Does nothing for other commands, or if it is already scheduled. */
void registration_schedule(struct waiter *waiter);
/* Whether the registration is scheduled or under way. */
bool registration_is_pending(const struct waiter *waiter);
/* Sends the registration without delay. Returns false if there is none to wait for. Otherwise
 * `done` is called at its end, maybe from within this call. */
bool registration_await(struct waiter *waiter, void (*done)(struct waiter *waiter));
/* Handles a due timer of waits->timers. Returns false if the timer is not a registration's. */
bool registration_take_timer(struct router *router, struct timer *timer);
/* Cancels and frees the waiter's registration, if there is one. */
void registration_end(struct waiter *waiter);

#endif
