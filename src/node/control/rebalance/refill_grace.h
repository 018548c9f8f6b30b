/* Computes how long a move waits for a new replica whose node has fallen silent.
 *
 * Giving a move up discards all that was sent, so with one fixed timeout a transfer of hours would
 * start over after any short outage. The wait therefore grows with the time already spent. Every
 * node keeps track, because any voter of group 0 may run the planner next.
 */
#ifndef Q_NODE_CONTROL_REBALANCE_REFILL_GRACE_H
#define Q_NODE_CONTROL_REBALANCE_REFILL_GRACE_H

#include "node/parts.h"

/* Updates `refill_grace_ms` of the peers from the health reports, at most once a second. */
void refill_grace_update(struct control *control);

#endif
