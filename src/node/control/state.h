/* The state of the control plane. Each of its folders keeps further state in its own private.h. */
#ifndef Q_NODE_CONTROL_STATE_H
#define Q_NODE_CONTROL_STATE_H

#include "base/os/buf.h"
#include "node/parts.h"

/* The client addresses that a peer has advertised (membership/advertise.h). */
struct advertise_peer {
    struct buf list;    /* Owned, encoded; empty = none. */
    uint64_t hash;      /* Hash of `list`; 0 = none. */
    uint64_t confirmed; /* Hash of this node's list, as the peer has confirmed it. */
    uint64_t again_at_ms;
    uint64_t waited_at_ms; /* When its last PEER_ADDRESSES arrived; 0 = never. */
};

/* The last report of one node (health/replica_health.h). */
struct health_report {
    struct replica_health *rows; /* Owned, sorted. */
    size_t count;
    uint64_t incarnation;
    uint64_t sequence;
    uint64_t map_version;
    uint64_t valid_until_ms;
};

struct health_peer {
    struct health_report report;
    uint64_t met_incarnation; /* The peer's process at the last survey. */
};

/* What is known of a peer's disk (rebalance/slow_disk.h). */
struct slow_disk_peer {
    uint64_t marked_until_ms;
    uint32_t compared;     /* Number of the last sample of this node that the peer has answered. */
    uint32_t faster_count; /* Consecutive samples in which the peer was much faster. */
};

/* The control plane's state for one peer. */
struct control_peer {
    struct advertise_peer about;
    struct slow_disk_peer disk;
    struct health_peer health;
    uint64_t invite_at_ms;    /* For a reserved membership: when to invite its address next. */
    uint32_t refill_grace_ms; /* See rebalance/refill_grace.h. */
    bool is_refilled;         /* Set only during refill_grace_update. */
};

struct control {
    /* The node's other parts; borrowed. */
    struct node_context *ctx;
    struct links *links;
    struct groups *groups;
    struct router *router;
    struct leaderless_shards *leaderless;
    /* Notifies all tasks that a newer cluster map is cached and stored. */
    void (*follow_map)(struct control *control);

    /* Owned. */
    struct metadata *metadata;
    struct health *health;
    struct rebalance *rebalance;
    struct lifecycle *lifecycle;
    struct excluded_nodes *rescued;   /* NULL = no disaster recovery has run on this directory. */
    struct stored_failover *failover; /* NULL = it has no order (disaster/failover.h). */
    struct removal *removal; /* NULL unless a removal has emptied this node (map/removal.h). */
    struct membership *membership;
    struct policy_state *policy;   /* NULL = the node has no policy (membership/policy.h). */
    struct backup_snapshots *cuts; /* NULL = no backup has been requested. */
    struct log_feed *log_feed;     /* NULL = no archiver has asked for entries. */

    uint64_t witnessed_due_ms; /* See disaster/witnessed.h; 0 = nothing is new. */
};

#endif
