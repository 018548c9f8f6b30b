/* Scenarios in which a cluster could come to exist twice, checked by sim/check/one_cluster.h.
 *
 * A cluster is founded by one to five nodes, with the node options of one of the profiles, and
 * grown by one to three. Then one of these plots follows:
 * - RESTART: the founders restart on empty disks with their original options.
 * - MEETING: the founders restart empty while the other nodes are down or cut off, and found a
 *   second cluster, which may grow. The two clusters meet, nodes lose power, and the operator keeps
 *   one cluster.
 * - NEVER: as MEETING, but the founders are forbidden to found a cluster.
 * - RECOVER: the cluster is recovered from one node, and the abandoned nodes are started
 *   repeatedly.
 * - RECREATE: all nodes are emptied in turn. A leaderless profile must end in one cluster that
 *   serves.
 * - ABSENT: as RECREATE, but one member is down or cut off with its data. No cluster is founded
 *   until that member is emptied too, and then only by a leaderless profile.
 * - RETURN: all nodes have --auto-join, and the cluster is recovered from any one. The others
 *   return empty, lose power and messages, and must all join under new numbers.
 */
#ifndef Q_SIM_SCENARIO_DOUBLE_BOOTSTRAP_H
#define Q_SIM_SCENARIO_DOUBLE_BOOTSTRAP_H

#include "sim/check/violation.h"

enum double_bootstrap_plot {
    DOUBLE_BOOTSTRAP_RESTART,
    DOUBLE_BOOTSTRAP_MEETING,
    DOUBLE_BOOTSTRAP_NEVER,
    DOUBLE_BOOTSTRAP_RECOVER,
    DOUBLE_BOOTSTRAP_RECREATE,
    DOUBLE_BOOTSTRAP_ABSENT,
    DOUBLE_BOOTSTRAP_RETURN,
    DOUBLE_BOOTSTRAP_PLOTS
};

enum double_bootstrap_profile {
    DOUBLE_BOOTSTRAP_PLAIN,
    DOUBLE_BOOTSTRAP_RAFT_KEYS,
    DOUBLE_BOOTSTRAP_RING,
    DOUBLE_BOOTSTRAP_SHARDED,
    DOUBLE_BOOTSTRAP_PARTITIONED,
    DOUBLE_BOOTSTRAP_PROFILES
};

void double_bootstrap_run(uint64_t seed,
                          enum double_bootstrap_plot plot,
                          enum double_bootstrap_profile profile,
                          struct violation *violation);
/* For some seeds, draws a plot and a profile and runs them. */
void double_bootstrap_check(uint64_t seed, struct violation *violation);

#endif
