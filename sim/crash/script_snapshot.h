/* Sends Raft snapshots from the scripted leader of the crash-state workloads to the node under
 * test. */
#ifndef Q_SIM_CRASH_SCRIPT_SNAPSHOT_H
#define Q_SIM_CRASH_SCRIPT_SNAPSHOT_H

#include "sim/crash/script.h"

struct scripted_snapshot {
    node_id from;
    raft_term term;
    uint64_t id;
    raft_index index;
    uint32_t parts;         /* The number of parts in the snapshot. */
    uint32_t parts_sent;    /* Only this many of the first parts are sent. */
    uint32_t parts_skipped; /* Leading parts left out; the node must have them already. */
    /* Every second chunk then ends a part file. Otherwise the snapshot goes to the receiver that
     * group 0 uses to overtake a shard. */
    bool is_compressed;
};

/* Sends all or some parts of a snapshot of the leader's state at `index`. A heartbeat goes first,
 * because the node accepts no snapshot in a term that is not yet durable there. */
void script_send_snapshot(struct crash_run *run, const struct scripted_snapshot *stream);

#endif
