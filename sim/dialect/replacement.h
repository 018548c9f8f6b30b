/* A round in which the operator replaces every member while one of them is down or cut off.
 *
 * When the absent node returns, all members that it knows have been removed. Their hosts still run,
 * and must give it the addresses of the new members. The new members may be unreachable for a
 * while, and the returning node must not conclude meanwhile that the cluster map is lost, and
 * rebuild it.
 *
 * In some runs the removed hosts lose their disks instead, after the last round. The returning node
 * then does rebuild the map, and both sides must report a split brain once they meet.
 */
#ifndef Q_SIM_DIALECT_REPLACEMENT_H
#define Q_SIM_DIALECT_REPLACEMENT_H

#include "sim/dialect/clients.h"

struct replacement {
    node_id absent;
    uint32_t former; /* The other hosts in the absent node's map. */
    /* Each host in `former` is added and removed once more. Its stored record of removal then names
     * a data directory that the absent node has never heard of. */
    bool removes_twice;
    bool forks_map; /* The absent node stays down until replacement_fork_map. */
};

/* Draws whether the run has such a round. If so, it brings the converged cluster to a size that
 * leaves enough spare hosts. Blocks. */
bool replacement_prepare(struct testbed *bed, struct replacement *out_replacement);
/* The round, with clients at work. Blocks until its faults and commands have ended. */
void replacement_run(struct testbed *bed,
                     struct dialect_clients *clients,
                     struct replacement *replacement);
/* Brings the absent node back after the removed hosts have lost their disks, so that it rebuilds
 * the map. This ends the run, because it leaves two clusters. Blocks. */
void replacement_fork_map(struct testbed *bed, const struct replacement *replacement);

#endif
