/* The state of the control plane. Each of its folders defines its own in a private.h. */
#ifndef Q_NODE_CONTROL_STATE_H
#define Q_NODE_CONTROL_STATE_H

#include "base/os/buf.h"
#include "node/parts.h"

/* The client addresses that a peer has advertised (membership/advertise.h). */
struct advertise_peer {
    struct buf list;    /* Owned, encoded; empty = none. */
    uint64_t hash;      /* Of `list`; 0 = none. */
    uint64_t confirmed; /* Hash of the list that the peer has of this node. */
    uint64_t again_at_ms;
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
    uint64_t met_at_ms;       /* Since when that process has been connected. */
};

/* What is known of a peer's disk (rebalance/slow_disk.h). */
struct slow_disk_peer {
    uint64_t marked_until_ms;
    uint32_t compared;     /* The number of the last own sample that it has answered. */
    uint32_t faster_count; /* It was much faster than so many in a row. */
};

/* What the control plane keeps of a peer. */
struct control_peer {
    struct advertise_peer about;
    struct slow_disk_peer disk;
    struct health_peer health;
    uint64_t invite_at_ms;    /* Of a reserved seat: when its address is asked next. */
    uint32_t refill_grace_ms; /* See rebalance/refill_grace.h. */
    bool is_refilled;         /* Set only during refill_grace_update. */
};

struct control {
    /* The parts below; borrowed. */
    struct node_context *ctx;
    struct links *links;
    struct groups *groups;
    struct router *router;
    struct leaderless_shards *leaderless;
    /* Tells all tasks that the cached cluster map is newer, and stored. */
    void (*follow_map)(struct control *control);

    /* Owned. */
    struct metadata *metadata;
    struct health *health;
    struct rebalance *rebalance;
    struct lifecycle *lifecycle;
    struct excluded_nodes *rescued; /* NULL = the directory has never been recovered. */
    struct removal *removal; /* NULL unless a removal has emptied this node (map/removal.h). */
    struct membership *membership;
    struct policy_state *policy;   /* NULL = the node has no policy (membership/policy.h). */
    struct backup_snapshots *cuts; /* NULL = nobody has asked for a backup. */
    struct log_feed *log_feed;     /* NULL = no archiver has asked for entries. */
};

#endif
