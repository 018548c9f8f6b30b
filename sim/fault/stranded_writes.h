/* Strands a leaderless write (option `strands`): the replica that accepted it, its origin, fails
 * for good while only some other replicas have the write. Those got it by read repair, not from the
 * origin's replication stream, so the streams alone will never spread it. A failure at a random
 * time seldom produces this case.
 *
 * First, the origin's stream is dropped for a while. One peer still gets the origin's repair
 * messages, and the others get neither those nor hints. The fault phase then ends as soon as the
 * origin's failure would strand a write.
 */
#ifndef Q_SIM_FAULT_STRANDED_WRITES_H
#define Q_SIM_FAULT_STRANDED_WRITES_H

#include "base/bytes.h"
#include "base/ids.h"

struct world;

/* Whether that frame must be dropped. */
bool stranded_writes_drops(const struct world *world, node_id from, node_id to, struct bytes body);
/* Now and then restarts the nodes that hold hints, and ends the fault phase once a write would be
 * stranded. */
void stranded_writes_step(struct world *world);
/* Returns the origin if it is to fail now, or else NODE_NONE. */
node_id stranded_writes_victim(const struct world *world);

#endif
