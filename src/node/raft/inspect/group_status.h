/* The state of this node's Raft replicas, for status pages, metrics and the simulator. */
#ifndef Q_NODE_RAFT_INSPECT_GROUP_STATUS_H
#define Q_NODE_RAFT_INSPECT_GROUP_STATUS_H

#include "core/hlc/hlc.h"
#include "core/raft/raft.h"
#include "node/parts.h"

/* False until this process has heard from the others that its directory is not an old copy: till
 * then it neither hears nor says anything of Raft. */
bool node_is_active(const struct groups *groups);

/* A group this node has a replica of. */
struct node_group_status {
    group_id group;
    node_id leader;
    enum raft_role role;
    raft_term term;
    raft_index commit_index;
    raft_index applied_index;
    raft_index last_index;
    raft_index first_index;
    hlc_time shard_time;
    uint64_t time_ms;       /* Shard time: the stamp above, less what rewinds have taken off. */
    uint64_t rewound_by_ms; /* Of the last rewind; 0 = there was none. */
    uint64_t rewound_to_ms;
    /* The next times, from cluster time on, of which request ids are refused because a clock that
     * was ahead has used them; 0 = none. */
    uint64_t ids_refused_from_ms;
    uint64_t ids_refused_to_ms;
    bool takes_part;
    bool is_installing;
    bool holds_expiry;  /* By Q.HOLDEXPIRY. */
    bool is_converting; /* To the storage layout of cluster version 2. */
};

/* By place, as node_group_at. */
void node_group_status(const struct groups *groups,
                       size_t place,
                       struct node_group_status *out_status);
/* The groups this node has a replica of, in order of id; place 0..node_group_count - 1. None before
 * it is booted. */
size_t node_group_count(const struct groups *groups);
group_id node_group_at(const struct groups *groups, size_t place);
/* For the simulator's checkers, of a group that the node has; else an empty follower. Borrowed. */
const struct raft *node_raft(const struct groups *groups, group_id group);
/* True while the node's replica of the group is fenced: its state was found to be wrong. */
bool node_is_quarantined(const struct groups *groups, group_id group);
/* Hash of a group's applied state (data, request ids, shard time): equal at equal applied index.
 * O(n). 0 while there is no such state: not booted, fenced, or a snapshot is being installed. */
uint64_t node_state_hash(struct groups *groups, group_id group);
/* The earliest time, in ms since 1970, of a group's keys that expire and are still there;
 * UINT64_MAX when there are none, or no state to look at. */
uint64_t node_next_expiry(struct groups *groups, group_id group);
/* The time of a group's log, in ms since 1970: keys are gone by it. 0 when the node has no replica
 * of it. */
uint64_t node_shard_ms(const struct groups *groups, group_id group);
/* A group's stored keys that expire or have fields that do; 0 without a replica of it. */
uint64_t node_expiring_keys(const struct groups *groups, group_id group);

#endif
