/* With the option `strands`, a leaderless origin fails for good while only some other replicas have
 * one of its writes, and none from its stream. A failure at a random time seldom meets such a
 * write.
 *
 * First, the origin's stream is lost for a while. One peer still gets its repairs, and the others
 * get neither those nor hints. The faults then end as soon as a write would be stranded.
 */
#ifndef Q_SIM_FAULT_STRANDED_WRITES_H
#define Q_SIM_FAULT_STRANDED_WRITES_H

#include "base/bytes.h"
#include "base/ids.h"

struct world;

/* Whether that frame is lost. */
bool stranded_writes_drops(const struct world *world, node_id from, node_id to, struct bytes body);
/* Restarts the nodes that hold hints now and then, and ends the faults when the time has come. */
void stranded_writes_step(struct world *world);
/* The origin, if it is to fail now; otherwise NODE_NONE. */
node_id stranded_writes_victim(const struct world *world);

#endif
