/* The operator of a dialect run, who changes the cluster through the interface during faults. */
#ifndef Q_SIM_DIALECT_ADMIN_H
#define Q_SIM_DIALECT_ADMIN_H

#include "sim/dialect/driver.h"

/* Starts a round's commands, which count in round.disturbances until they are answered. The last
 * one is left in `unfinished` if it had no definite answer. */
void admin_start(struct testbed *bed, struct admin_call *unfinished);
/* Repeats the command until it has a definite answer, and clears it. There must be no faults. */
void admin_finish(struct testbed *bed, struct admin_call *call);
/* Invites a member again whose host says that it waits for that, if there is one: it has restarted
 * before it stored its invitation, or has lost its disk and does not rejoin by itself. */
void admin_invite_waiting(struct testbed *bed);
/* A member that may be removed within the fault budget; NODE_NONE if there is none. */
node_id admin_pick_leaver(struct testbed *bed, const struct cluster_map *map);

#endif
