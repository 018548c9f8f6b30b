#include "sim/check/raft/quorums.h"

static uint32_t set_of(const node_id *ids, size_t count)
{
    uint32_t set = 0;
    for (size_t i = 0; i < count; i++) {
        set |= node_bit(ids[i]);
    }
    return set;
}

static bool is_majority(const node_id *ids, size_t count, uint32_t set)
{
    return (size_t)__builtin_popcount(set_of(ids, count) & set) > count / 2;
}

bool set_is_quorum(const struct raft_configuration *configuration, uint32_t set)
{
    if (!is_majority(configuration->voters, configuration->voter_count, set)) {
        return false;
    }
    return configuration->old_voter_count == 0 ||
           is_majority(configuration->old_voters, configuration->old_voter_count, set);
}

bool quorums_overlap(const struct raft_configuration *a, const struct raft_configuration *b)
{
    /* Disjoint quorums exist exactly if some quorum of `a` has a complement that is a quorum of
     * `b`. */
    for (uint32_t set = 0; set <= NODES_ALL; set++) {
        if (set_is_quorum(a, set) && set_is_quorum(b, NODES_ALL & ~set)) {
            return false;
        }
    }
    return true;
}

uint32_t voters_of(const struct raft_configuration *configuration)
{
    return set_of(configuration->voters, configuration->voter_count) |
           set_of(configuration->old_voters, configuration->old_voter_count);
}

uint32_t members_of(const struct raft_configuration *configuration)
{
    return voters_of(configuration) | set_of(configuration->learners, configuration->learner_count);
}
