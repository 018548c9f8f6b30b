/* Checks PreVote: a node raises its term as a candidate only if it has recently heard from a
 * quorum. */
#include "sim/check/checks.h"

void check_candidate_contact(struct oracle *oracle, const struct mirror *mirror, uint32_t heard)
{
    if (mirror->role != RAFT_CANDIDATE || mirror->term == mirror->term_before) {
        return;
    }
    if (!set_is_quorum(&mirror->configuration, heard | node_bit(mirror->id))) {
        oracle_report(oracle, "candidate_contact",
                      "node %u raised its term to %llu having heard %d of %zu peers: a vote "
                      "without a pre-vote",
                      mirror->id, (unsigned long long)mirror->term, __builtin_popcount(heard),
                      oracle->node_count - 1);
    }
}
