/* The faults of a dialect run. Each is a task that counts in round.disturbances until it ends. */
#ifndef Q_SIM_DIALECT_OUTAGES_H
#define Q_SIM_DIALECT_OUTAGES_H

#include "sim/dialect/testbed.h"

/* Draws the faults of a round. They begin within the round's first seconds. */
void outages_draw(struct testbed *bed);
/* Draws one more fault, which hits the given host very soon. */
void outages_aim(struct testbed *bed, node_id place);
/* The next two faults begin at once, and block the running task until they end. */
/* Holds the messages between that host and the `others`. */
void outages_hold(struct testbed *bed, node_id place, uint32_t others, uint64_t length_ms);
void outages_kill(struct testbed *bed, node_id place, uint64_t length_ms);
/* Whether the manual allows the host to lose its disk now. */
bool outages_may_recreate(const struct testbed *bed, node_id place);

/* An outage without a set length: the host is down, or cut off from all others. */
void outages_begin_absence(struct testbed *bed, node_id place, bool is_down);
/* The absent host runs again, and reaches only the `others`. */
void outages_return_to(struct testbed *bed, node_id place, uint32_t others);
/* The absent host runs again, and reaches all hosts. */
void outages_end_absence(struct testbed *bed, node_id place);

#endif
