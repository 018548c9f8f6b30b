/* Simulated clients that mix features on one connection (docs/decisions/0148).
 *
 * They use nodes that have cluster version 4, and draw from random streams of their own. All
 * functions take NULL for a run without such clients.
 */
#ifndef Q_SIM_WORKLOAD_MIXED_MIXED_H
#define Q_SIM_WORKLOAD_MIXED_MIXED_H

#include "sim/world/events.h"

struct mixed;
struct world;

/* The caller owns the result. */
struct mixed *mixed_new(struct world *world);
void mixed_free(struct mixed *mixed);
/* Whether no command is pending, and the final state has been judged. */
bool mixed_is_done(const struct mixed *mixed);
/* Reads the replies after a turn of that node. */
void mixed_collect(struct mixed *mixed, uint32_t host);
/* The process on that node is gone. */
void mixed_disconnect(struct mixed *mixed, uint32_t host);
/* EVENT_MIXED. */
void mixed_happen(struct mixed *mixed, const struct event *event);

#endif
