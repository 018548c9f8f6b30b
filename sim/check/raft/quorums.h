/* Quorum arithmetic on sets of nodes, with bit id - 1 for each node. It is independent of
 * core/raft, whose notion of a quorum is itself under test. */
#ifndef Q_SIM_CHECK_RAFT_QUORUMS_H
#define Q_SIM_CHECK_RAFT_QUORUMS_H

#include "core/raft/configuration.h"
#include "sim/world/limits.h"

static inline uint32_t node_bit(node_id id)
{
    return id == NODE_NONE || id > SIM_NODES_MAX ? 0 : UINT32_C(1) << (id - 1);
}

/* Returns the lowest node of a nonempty set. */
static inline node_id first_node(uint32_t set)
{
    return (node_id)__builtin_ctz(set) + 1;
}

/* The set of all possible nodes. */
#define NODES_ALL ((UINT32_C(1) << SIM_NODES_MAX) - 1)

/* Whether the set is a majority of the voters and, in a joint configuration, also of the old
 * voters. False if there are no voters. */
bool set_is_quorum(const struct raft_configuration *configuration, uint32_t set);
/* Whether each quorum of `a` has a node in common with each quorum of `b`. */
bool quorums_overlap(const struct raft_configuration *a, const struct raft_configuration *b);
/* Returns the voters, including the old voters of a joint configuration. */
uint32_t voters_of(const struct raft_configuration *configuration);
/* Voters and learners. */
uint32_t members_of(const struct raft_configuration *configuration);

#endif
