/* Checks that a healthy majority keeps committing during faults, whatever happens to the other
 * nodes.
 *
 * DESIGN
 *
 * Each quorum of each group is watched separately. While all of its nodes are healthy, and so are
 * the links between them in both directions, the group must make progress: it must have a leader
 * after some election timeouts, and must commit something new after a few more writes were sent to
 * the quorum's nodes. Any disturbance and any progress restarts that wait. Nodes outside the quorum
 * may do anything: continue as a deposed leader, call elections constantly, or have one-way links.
 *
 * This demands more than the checks at the end of a run, when all faults have ended. It demands
 * less than the enumerated partitions (sim/run/partitions.h), where nothing else goes wrong and
 * every write must be answered.
 */
#ifndef Q_SIM_CHECK_PROGRESS_H
#define Q_SIM_CHECK_PROGRESS_H

#include "base/ids.h"
#include "sim/check/violation.h"
#include "sim/world/limits.h"

#include <stdint.h>

/* The number of writes that must have been sent before a commit is due, so that one write that is
 * refused, or lost with its client, causes no violation. */
#define PROGRESS_WRITES 3

/* A sample of one group's state. */
struct progress_group {
    uint64_t committed; /* Newest index known to be committed. */
    uint32_t voters;    /* Bit id - 1 for each voter; 0 during a membership change. */
    uint64_t last_index[SIM_NODES_MAX + 1]; /* By node. Catching up counts as progress. */
    uint64_t writes[SIM_NODES_MAX + 1];     /* By node: writes sent to it so far. */
};

/* A sample of the cluster's state. */
struct progress_sample {
    uint64_t now_us;
    node_id node_count;
    group_id group_first; /* The first group. */
    group_id group_end;   /* One past the last group. */
    /* The state of each node, and of each link [from][to]. 0 = unhealthy. Any other value equals
     * that of the last sample only if nothing has happened to the node or link since. */
    uint64_t nodes[SIM_NODES_MAX + 1];
    uint64_t links[SIM_NODES_MAX + 1][SIM_NODES_MAX + 1];
    struct progress_group groups[SIM_GROUPS_MAX]; /* By id. */
};

struct progress_limits {
    uint64_t settle_us; /* From the last disturbance to a leader. */
    uint64_t answer_us; /* From the last of PROGRESS_WRITES to a commit. */
};

/* One quorum of a group. */
struct progress_watch {
    uint64_t calm_us;     /* Time of the quorum's last disturbance or commit. */
    uint64_t since_us;    /* `calm_us`, or the later time when one of its nodes caught up. */
    uint64_t least_index; /* The lowest last index of its nodes' logs. */
    /* The highest last index of its logs at `calm_us`. A node counts as catching up, which is
     * progress, until it gets that far. Beyond that index, growing logs count as progress only if
     * something is committed. */
    uint64_t goal_index;
    bool is_settled;
    uint64_t writes_before; /* Writes sent to its nodes before it settled. */
    uint64_t asked_at_us;   /* When PROGRESS_WRITES more had been sent; 0 = not yet. */
};

/* The checker's state. Initialize it to zero. */
struct progress {
    struct progress_sample last;
    uint64_t node_since_us[SIM_NODES_MAX + 1];
    uint64_t link_since_us[SIM_NODES_MAX + 1][SIM_NODES_MAX + 1];
    uint64_t committed_at_us[SIM_GROUPS_MAX];
    /* By group, and by set of nodes (bit id - 1). */
    struct progress_watch watches[SIM_GROUPS_MAX][(size_t)1 << SIM_NODES_MAX];
};

/* Checks a new sample, and reports into `violation`. Call it often. */
void progress_sample(struct progress *progress,
                     const struct progress_sample *look,
                     const struct progress_limits *limits,
                     struct violation *violation);

#endif
