#include "sim/check/checks.h"

void check_liveness(struct oracle *oracle,
                    const struct mirror *mirror,
                    node_id peer,
                    uint64_t silent_ms,
                    uint32_t election_min_ms)
{
    /* Half of it is what the node takes at most; the rest is for clocks that drift and late turns.
     */
    if (silent_ms > election_min_ms * (uint64_t)3 / 4) {
        oracle_report(
            oracle, "alive", "node %u, quiet in term %llu, has said nothing to node %u for %llu ms",
            mirror->id, (unsigned long long)mirror->term, peer, (unsigned long long)silent_ms);
    }
}
