/* Checks that each newly committed entry is on the disks of a quorum. */
#include "sim/check/checks.h"

void check_committed_is_durable(struct oracle *oracle, const struct mirror *mirror)
{
    raft_index at = oracle->committed_last;
    at = at < mirror->commit_before ? mirror->commit_before : at;
    for (at++; at <= mirror->commit_index; at++) {
        const struct link_hash link = mirror_at(mirror, at);
        if (link.term == 0) {
            continue;
        }
        const uint32_t set = oracle_durable_set(oracle, at, link);
        /* The same turn may have changed the membership after or with the commit, so either
         * configuration counts. */
        if (!set_is_quorum(&mirror->configuration, set) &&
            !set_is_quorum(&mirror->configuration_before, set)) {
            oracle_report(oracle, "committed_is_durable",
                          "node %u committed entry %llu of term %llu, which is on %d of %zu "
                          "disks",
                          mirror->id, (unsigned long long)at, (unsigned long long)link.term,
                          __builtin_popcount(set), oracle->node_count);
            return;
        }
    }
}
