/* Checks that the nodes of a quiesced (idle) Raft group keep sending each other signs of life. */
#include "sim/check/checks.h"

void check_liveness(struct oracle *oracle,
                    const struct mirror *mirror,
                    node_id peer,
                    uint64_t silent_ms,
                    uint32_t election_min_ms)
{
    /* A node stays silent for at most half of the election timeout. Another quarter allows for
     * clock drift and late turns. */
    if (silent_ms > election_min_ms * (uint64_t)3 / 4) {
        oracle_report(
            oracle, "alive", "node %u, quiet in term %llu, has said nothing to node %u for %llu ms",
            mirror->id, (unsigned long long)mirror->term, peer, (unsigned long long)silent_ms);
    }
}
