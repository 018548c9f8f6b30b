/* Checks a ward for split brain and for fencing that does not last (docs/internals/boot.md,
 * docs/internals/recover.md).
 *
 * A node "claims" another when its map has a member at that node's address, with another data
 * directory, and the two can talk. Clusters are ordered by when the checker first saw them; one
 * that a recovery made comes before all others. Violations:
 *
 *   - a node founds a cluster although it was claimed ever since it started;
 *   - a member that an older cluster has claimed for three seconds takes writes, or one of the two
 *     does not report the other cluster;
 *   - the oldest cluster refuses writes;
 *   - a data directory runs as a member of a cluster that it was told it has left.
 *
 * The ward's founding_wait_ms must be above its redial_ms.
 */
#ifndef Q_SIM_CHECK_ONE_CLUSTER_H
#define Q_SIM_CHECK_ONE_CLUSTER_H

#include "sim/check/violation.h"
#include "sim/world/testnet.h"

#define ONE_CLUSTER_SEEN_MAX   32
#define ONE_CLUSTER_FENCED_MAX 64

struct seen_cluster {
    uint64_t id;
    bool is_recovered;
    bool is_resolved; /* The operator has told it which cluster to keep. */
};

/* A process, as of the last step. */
struct seen_process {
    uint64_t nonce;
    uint64_t incarnation;
    uint64_t started_at_ms;
    uint64_t cluster_id;
    uint64_t member_since_ms; /* When it got that cluster; 0 = before it started. */
    uint64_t claimed_since_ms[SIM_NODES_MAX + 1]; /* By the claimant's place; 0 = it is not. */
};

struct fenced_directory {
    uint64_t cluster_id;
    uint64_t nonce;
};

/* Begins zeroed. */
struct one_cluster {
    struct seen_cluster clusters[ONE_CLUSTER_SEEN_MAX];
    size_t cluster_count;
    struct seen_process processes[SIM_NODES_MAX + 1];
    struct fenced_directory fenced[ONE_CLUSTER_FENCED_MAX];
    size_t fenced_count;
};

/* Call after each testnet_step, before nodes that have failed are stopped. */
void one_cluster_check(struct one_cluster *checker,
                       const struct testnet *testnet,
                       struct violation *violation);
/* The operator has called node_keep_cluster at a node of that cluster. */
void one_cluster_resolved(struct one_cluster *checker, uint64_t cluster_id);

#endif
