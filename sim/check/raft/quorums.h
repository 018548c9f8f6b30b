/* Quorums as sets of nodes: bit id - 1. Written anew here, and not taken from core/raft, because
 * what counts as a quorum there is among the things to be judged. */
#ifndef Q_SIM_CHECK_RAFT_QUORUMS_H
#define Q_SIM_CHECK_RAFT_QUORUMS_H

#include "core/raft/configuration.h"
#include "sim/world/limits.h"

static inline uint32_t node_bit(node_id id)
{
    return id == NODE_NONE || id > SIM_NODES_MAX ? 0 : UINT32_C(1) << (id - 1);
}

/* The lowest of a set that is not empty. */
static inline node_id first_node(uint32_t set)
{
    return (node_id)__builtin_ctz(set) + 1;
}

/* Everybody there may be. */
#define NODES_ALL ((UINT32_C(1) << SIM_NODES_MAX) - 1)

/* True when these nodes decide: a majority of the voters and, in a joint configuration, one of the
 * old voters, too. Nobody does where nobody votes. */
bool set_is_quorum(const struct raft_configuration *configuration, uint32_t set);
/* True when each quorum of one has a node in common with each quorum of the other. */
bool quorums_overlap(const struct raft_configuration *a, const struct raft_configuration *b);
/* The voters, or of a joint configuration those of both halves. */
uint32_t voters_of(const struct raft_configuration *configuration);
/* Voters and learners. */
uint32_t members_of(const struct raft_configuration *configuration);

#endif
