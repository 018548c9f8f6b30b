/* Simulated clients that mix features, such as transactions, subscriptions and blocking commands,
 * on one connection (docs/decisions/0012).
 *
 * The clients use only nodes that have their map, and have their own random generators. In a run
 * without such clients mixed_new returns NULL, which the other functions accept, except
 * mixed_happen.
 */
#ifndef Q_SIM_WORKLOAD_MIXED_MIXED_H
#define Q_SIM_WORKLOAD_MIXED_MIXED_H

#include "sim/world/events.h"

struct mixed;
struct world;

/* The caller owns the result. */
struct mixed *mixed_new(struct world *world);
void mixed_free(struct mixed *mixed);
/* Whether no command is pending and the final state has been checked. */
bool mixed_is_done(const struct mixed *mixed);
/* Reads the replies after an event-loop turn of node `host`. */
void mixed_collect(struct mixed *mixed, uint32_t host);
/* Drops the connections to node `host`, whose process has ended. */
void mixed_disconnect(struct mixed *mixed, uint32_t host);
/* Handler of EVENT_MIXED. */
void mixed_happen(struct mixed *mixed, const struct event *event);

#endif
