/* Checks each replica that a node in a ward drops for space (control/lifecycle/replica_drop.h).
 *
 * It watches the logs and hard states of all nodes, and none of the protocol's own bookkeeping.
 * Nodes must have the ids of their places, and no shard may move. At each drop:
 *   - a committed configuration has made the replica a learner, and all others are voters;
 *   - its node is not in the middle of dropping another replica;
 *   - a majority of the replication factor has been current since the request, which is recent;
 *   - the next replica has the same term and vote, and honours the end of the old log.
 * A leaderless replica is never dropped.
 */
#ifndef Q_SIM_CHECK_DROPS_H
#define Q_SIM_CHECK_DROPS_H

#include "sim/check/violation.h"
#include "sim/world/testnet.h"

struct drops;

/* Both are borrowed, and it takes the ward's hooks. The caller owns the result. */
struct drops *drops_new(struct testnet *testnet, struct violation *violation);
void drops_free(struct drops *drops);
/* After each step of the ward. Returns the node that was demoted or has dropped a replica in it, or
 * NODE_NONE. */
node_id drops_observe(struct drops *drops);
uint64_t drops_count(const struct drops *drops);

#endif
