/* Checks that a testnet node drops a replica to free disk space only when that is safe
 * (node/control/lifecycle/replica_drop.h).
 *
 * The checker watches the logs and hard states of all nodes, not the protocol's own bookkeeping.
 * Each node's id must equal its position in the testnet, and no shard may move. At each drop:
 * - a committed configuration has made the replica a learner, and all other replicas are voters;
 * - the node is not in the middle of dropping another replica;
 * - enough voters for a majority of all replicas were up to date after the node asked to drop, and
 *   that request is recent;
 * - the empty replica that replaces the dropped one keeps its term and vote. It also remembers the
 *   last index of the dropped log (raft.promised_index), below which it must not vote for a
 *   candidate.
 *
 * A leaderless replica is never dropped.
 */
#ifndef Q_SIM_CHECK_DROPS_H
#define Q_SIM_CHECK_DROPS_H

#include "sim/check/violation.h"
#include "sim/world/testnet.h"

struct drops;

/* Borrows both arguments, and replaces the testnet's hooks. The caller owns the result. */
struct drops *drops_new(struct testnet *testnet, struct violation *violation);
void drops_free(struct drops *drops);
/* Call after each step of the testnet. Returns the node that was demoted or dropped a replica in
 * that step, or NODE_NONE. */
node_id drops_observe(struct drops *drops);
uint64_t drops_count(const struct drops *drops);

#endif
