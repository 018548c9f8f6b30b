/* Checks that all nodes report the same cluster id. `known` holds the first id reported, or 0. */
#include "sim/check/checks.h"

void check_cluster(struct violation *violation, uint64_t *known, node_id node, uint64_t id)
{
    if (*known == 0) {
        *known = id;
    }
    if (*known != id) {
        violation_report(violation, "cluster", "node %u is in cluster %016llx, others in %016llx",
                         node, (unsigned long long)id, (unsigned long long)*known);
    }
}
