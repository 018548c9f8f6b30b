/* Reports the snapshot transfers that a node knows of: their progress, and the log that they
 * need. */
#ifndef Q_NODE_RAFT_SNAPSHOT_STATUS_H
#define Q_NODE_RAFT_SNAPSHOT_STATUS_H

#include "node/raft/replica.h"

enum snapshot_phase {
    SNAPSHOT_PHASE_WAITING, /* Not accepted yet, or between two attempts. */
    SNAPSHOT_PHASE_COPYING,
    SNAPSHOT_PHASE_INSTALLING
};

/* Why an attempt ended. The numbers are sent to peers. */
enum snapshot_failure {
    SNAPSHOT_FAILURE_NONE = 0,
    SNAPSHOT_FAILURE_REFUSED = 1,
    SNAPSHOT_FAILURE_NO_SPACE = 2,
    SNAPSHOT_FAILURE_WRITE = 3,
    SNAPSHOT_FAILURE_READ = 4,
    SNAPSHOT_FAILURE_CORRUPT = 5,
    SNAPSHOT_FAILURE_SILENCE = 6,
    SNAPSHOT_FAILURE_LOG_SPACE = 7
};
#define SNAPSHOT_FAILURE_LAST SNAPSHOT_FAILURE_LOG_SPACE

/* The transfer of a snapshot to one replica, over all of its attempts. This node is `from`, `to`,
 * or another replica of the group. The transfer is listed until it succeeds, or until no node
 * attempts it any more. */
struct snapshot_transfer {
    group_id group;
    node_id from;
    node_id to;
    enum snapshot_phase phase;
    raft_index index;     /* The last entry in the snapshot; 0 between two attempts. */
    uint64_t bytes_done;  /* As sent: compressed, except in an overtaking stream. */
    uint64_t bytes_total; /* An estimate until the end, but at least bytes_done; 0 = unknown. */
    uint64_t rate;        /* Bytes a second, over the last few seconds. */
    uint32_t attempts;    /* Attempts that this node has seen, including the current one. */
    enum snapshot_failure failure; /* Why the last failed attempt ended. */
};

/* The snapshots that this node has delivered since its start. */
uint64_t snapshot_sent_count(const struct groups *groups);
size_t snapshot_transfer_count(const struct groups *groups);
struct snapshot_transfer snapshot_transfer_at(const struct groups *groups, size_t place);
/* Returns a static lower-case phrase; "" for SNAPSHOT_FAILURE_NONE. */
const char *snapshot_failure_text(enum snapshot_failure failure);

/* Returns the lowest index after which a transfer to another replica needs the group's log,
 * whichever node sends it; UINT64_MAX if no transfer needs the log. */
raft_index snapshot_log_needed_after(const struct replica *replica);
/* Call it when the disk has no room for the log that transfers need. Ends and reports the group's
 * transfers from this node, and keeps no more log for those of other nodes. */
void snapshot_abandon(struct replica *replica);

#endif
