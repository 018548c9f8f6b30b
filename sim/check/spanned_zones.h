/* The checker `spanned_zones`: verifies what the cluster map claims when it reports the rule of
 * --span-zones (core/cluster/zones.h) as in force for a group.
 *
 * - No zone alone is a quorum of the configuration of the group's newest leader.
 * - For each zone, a voter outside it has stored every entry that this leader has committed. With
 *   two zones, each of them so holds every committed entry.
 *
 * Both must then hold until a keyspace is altered, even while the map withdraws its claim. The
 * checker reads the replicas' Raft state, and counts the zones itself.
 */
#ifndef Q_SIM_CHECK_SPANNED_ZONES_H
#define Q_SIM_CHECK_SPANNED_ZONES_H

#include "sim/check/violation.h"
#include "sim/world/testnet.h"

/* Upper bounds on the ids of groups and nodes in a run. */
#define SPANNED_GROUPS_MAX 256
#define SPANNED_NODES_MAX  64

struct log_position {
    raft_term term;
    raft_index index;
};

struct spanned_group {
    bool is_claimed;
    raft_term leader_term; /* The newest term in which a leader was seen. */
    /* By node: the furthest that its stored log has reached. A later loss of the disk is a failure,
     * which the rule does not prevent. */
    struct log_position stored[SPANNED_NODES_MAX];
};

/* Starts zeroed, and again for each new cluster. */
struct spanned_zones {
    uint64_t keyspaces_changed; /* The version that last changed or dropped a keyspace. */
    struct spanned_group groups[SPANNED_GROUPS_MAX];
};

/* Checks the nodes of the cluster of `map`, which is the newest map that any node has. Call it many
 * times a second, and before a node is stopped. */
void spanned_zones_check(struct spanned_zones *checker,
                         const struct testnet *testnet,
                         const struct cluster_map *map,
                         struct violation *violation);

#endif
