/* The state of this node's Raft replicas, for status pages, metrics and the simulator. */
#ifndef Q_NODE_RAFT_INSPECT_GROUP_STATUS_H
#define Q_NODE_RAFT_INSPECT_GROUP_STATUS_H

#include "core/hlc/hlc.h"
#include "core/raft/raft.h"
#include "node/parts.h"

/* The status of one local replica. */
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
    /* Shard time in ms: `shard_time`, less all corrections of a clock that ran ahead. */
    uint64_t time_ms;
    uint64_t rewound_by_ms; /* Size of the last such correction (rewind); 0 = there was none. */
    uint64_t rewound_to_ms;
    /* The next range of times, from cluster time on, for which request ids are refused because a
     * clock that was ahead has already used them; 0 = none. */
    uint64_t ids_refused_from_ms;
    uint64_t ids_refused_to_ms;
    bool takes_part;
    bool is_installing;
    bool holds_expiry;  /* Expiry is suspended by Q.HOLDEXPIRY. */
    bool is_converting; /* Keys of the old storage layout are being converted. */
};

/* Returns the status of the replica at index `place`, as in node_group_at. */
void node_group_status(const struct groups *groups,
                       size_t place,
                       struct node_group_status *out_status);
/* The groups that this node has a replica of, in order of id; `place` is 0..node_group_count - 1.
 * There are none until the node knows its cluster. */
size_t node_group_count(const struct groups *groups);
group_id node_group_at(const struct groups *groups, size_t place);
/* For the simulator's checkers: the group's Raft state, or that of an empty follower if the node
 * has no replica. Borrowed. */
const struct raft *node_raft(const struct groups *groups, group_id group);
/* True while the node's replica of the group is quarantined, because its state has diverged. */
bool node_is_quarantined(const struct groups *groups, group_id group);
/* Hash of a group's applied state (data, request ids, shard time): equal at equal applied index.
 * O(n). 0 while there is no such state: no replica, quarantined, or a snapshot is being
 * installed. */
uint64_t node_state_hash(struct groups *groups, group_id group);
/* Returns the earliest expiry time, in ms since 1970, of a group's stored keys; UINT64_MAX if no
 * key expires, or there is no usable replica. */
uint64_t node_next_expiry(struct groups *groups, group_id group);
/* Returns the shard time, by which keys expire, in ms since 1970; 0 if the node has no replica of
 * the group. */
uint64_t node_shard_ms(const struct groups *groups, group_id group);
/* Returns the number of a group's stored keys that expire or have fields that do; 0 without a
 * replica. */
uint64_t node_expiring_keys(const struct groups *groups, group_id group);

#endif
