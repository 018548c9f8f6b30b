/* Snapshots from the scripted leader. */
#ifndef Q_SIM_CRASH_SCRIPT_SNAPSHOT_H
#define Q_SIM_CRASH_SCRIPT_SNAPSHOT_H

#include "sim/crash/script.h"

struct scripted_snapshot {
    node_id from;
    raft_term term;
    uint64_t id;
    raft_index index;
    uint32_t parts;         /* It is sent in so many ... */
    uint32_t parts_sent;    /* ... of which the first so many are. */
    uint32_t parts_skipped; /* The node must have these already. */
    bool
        is_compressed; /* The protocol of cluster version 4. Every second chunk ends a part file. */
};

/* Sends (a part of) a snapshot of the leader's state as of `index`, part by part. A heartbeat comes
 * first: nothing is received in a term that is not durable here yet. */
void script_send_snapshot(struct crash_run *run, const struct scripted_snapshot *stream);

#endif
