/* Checks a testnet for split brain, and that a node which was told that it has left its cluster (is
 * "fenced") stays stopped (docs/internals/boot.md, docs/internals/recover.md).
 *
 * A node "claims" another node when its map has a member with a different data directory at that
 * node's address, and the two can communicate. Clusters are ordered by when the checker first saw
 * them; a cluster made by disaster recovery counts as the oldest. These are violations:
 * - a node founds a cluster although it has been claimed ever since it started;
 * - a member that an older cluster has claimed for three seconds accepts writes, or one of the two
 *   nodes does not report the other cluster;
 * - the oldest cluster refuses writes;
 * - a data directory runs as a member of a cluster after being told that it has left.
 *
 * The testnet's founding_wait_ms must exceed its redial_ms.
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
    bool is_resolved; /* The operator has told this cluster which one to keep. */
};

/* A process, as of the last step. */
struct seen_process {
    uint64_t nonce;
    uint64_t incarnation;
    uint64_t started_at_ms;
    uint64_t cluster_id;
    uint64_t member_since_ms; /* When it joined `cluster_id`; 0 = before it started. */
    uint64_t claimed_since_ms[SIM_NODES_MAX + 1]; /* By claimant's position; 0 = not claimed. */
};

struct fenced_directory {
    uint64_t cluster_id;
    uint64_t nonce;
};

/* The checker's state. Initialize it to zero. */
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
/* Records that the operator has called node_keep_cluster at a node of that cluster. */
void one_cluster_resolved(struct one_cluster *checker, uint64_t cluster_id);

#endif
