/* Simulates the operator of a dialect run, who changes the cluster through the dialect's HTTP
 * interface during faults. */
#ifndef Q_SIM_DIALECT_ADMIN_H
#define Q_SIM_DIALECT_ADMIN_H

#include "sim/dialect/driver.h"

/* Starts a round's commands, which count in round.disturbances until they are answered. The last
 * one is left in `unfinished` if it had no definite answer. */
void admin_start(struct testbed *bed, struct admin_call *unfinished);
/* Repeats the command until it has a definite answer, and then clears `call`. No faults may be
 * active. */
void admin_finish(struct testbed *bed, struct admin_call *call);
/* Invites again one member whose host reports that it awaits an invitation, if there is one. Such a
 * member has restarted before it stored its invitation, or has lost its disk and does not rejoin by
 * itself. */
void admin_invite_waiting(struct testbed *bed);
/* Returns a member that may be removed within the fault budget, or NODE_NONE. */
node_id admin_pick_leaver(struct testbed *bed, const struct cluster_map *map);

#endif
