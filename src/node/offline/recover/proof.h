/* Decides whether a disaster recovery plan keeps every acknowledged write
 * (docs/internals/recover.md has the argument).
 *
 * The answer holds only if the surveyed nodes never take part in the old cluster again. The nodes
 * that were not surveyed then also cannot commit anything in a group that is safe.
 */
#ifndef Q_NODE_OFFLINE_RECOVER_PROOF_H
#define Q_NODE_OFFLINE_RECOVER_PROOF_H

#include "core/cluster/epoch.h"
#include "node/control/disaster/recover.h"

enum recover_risk {
    RECOVER_SAFE,
    /* The unsurveyed replicas are enough to acknowledge a write: they may have done so, and still
     * can. */
    RECOVER_RISK_UNSURVEYED,
    RECOVER_RISK_DAMAGED /* The group goes on from a wrong state, or without its state. */
};

struct recover_proof {
    bool is_lossless;                                /* Every group is safe. */
    enum recover_risk risks[CLUSTER_SHARDS_MAX + 1]; /* Indexed like the plan's groups. */
};

/* Whether group 0 keeps its state, and so the functions and loaded scripts. */
bool recover_keeps_functions(const struct recover_plan *plan);
/* The replicas of the nodes in `unchecked` count as unsurveyed. Cannot fail. */
void recover_proof_make(const struct recover_plan *plan,
                        const struct node_set *unchecked,
                        struct recover_proof *out_proof);

#endif
