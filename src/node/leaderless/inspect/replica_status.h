/* The status of a node's leaderless replicas, for status pages and the simulator. */
#ifndef Q_NODE_LEADERLESS_INSPECT_REPLICA_STATUS_H
#define Q_NODE_LEADERLESS_INSPECT_REPLICA_STATUS_H

#include "core/cluster/map.h"
#include "core/leaderless/vector.h"
#include "node/context/change_page.h"
#include "node/parts.h"

/* What a peer lacks of this node's writes. */
struct leaderless_backlog {
    node_id node;
    bool is_live;
    uint64_t operations;
    uint64_t bytes;
    uint64_t age_ms; /* Of the oldest of them; 0 = it lacks nothing. */
};

struct leaderless_status {
    group_id group;
    bool is_whole;        /* It has had all there was once. */
    uint64_t filled;      /* Or it had before that seal: cluster_keyspace.filled. */
    uint64_t last_entry;  /* Of its own log. */
    uint64_t log_entries; /* Kept of it, for peers ... */
    uint64_t log_bytes;
    uint64_t unapplied;   /* ... and those that are not in the state yet. */
    uint64_t forgettable; /* Keys that are deleted, or expire, and will be forgotten one day. */
    struct vector applied;
    /* By place in `applied`: no write of that origin is later here; the rest of V is beats. */
    hlc_time last_writes[VECTOR_MAX];
    size_t peer_count;
    struct leaderless_backlog peers[REPLICAS_MAX];
};

/* The leaderless shards that this node has a replica of, in no order. */
size_t node_leaderless_count(const struct leaderless_shards *shards);
void node_leaderless_status(const struct leaderless_shards *shards,
                            size_t place,
                            struct leaderless_status *out_status);
/* Entries of its log that are in the state, counted for ever; without the rest of its status. */
uint64_t node_leaderless_applied(const struct leaderless_shards *shards,
                                 size_t place,
                                 group_id *out_group);
/* The same for replicas in which reads find the same; 0 = there is no replica here. O(n). */
uint64_t node_leaderless_hash(struct leaderless_shards *shards, group_id group);
/* The same of one key, whose time to live is taken not to be over; 0 = there is none. False when
 * the replica here is not that source, has changes from `next` on, or cannot be read. */
bool node_leaderless_key_hash(struct leaderless_shards *shards,
                              group_id group,
                              struct change_source source,
                              uint64_t next,
                              struct bytes key,
                              uint64_t *out_hash);
/* All replicas of a node together. */
struct leaderless_summary {
    size_t count;
    uint64_t forgettable;
    uint64_t comparisons;     /* Of a replica with the others, since start, all of it. */
    uint64_t repairs;         /* Keys that were wrong here, since start. */
    uint64_t differing;       /* Keys that differ, and no majority agrees. */
    uint64_t tombstone_bytes; /* The most in one merged value that are not stable yet. */
    uint64_t hints;           /* Kept for other nodes: one for each write and target. */
    uint64_t hint_bytes;
    uint64_t hints_delivered; /* Since start. */
    uint64_t hints_dropped;
    uint64_t stranded_sent; /* As in struct stranded. */
    uint64_t stranded_scanned;
    uint64_t stalled_ms; /* The longest that a state transfer to this node has got no further. */
    node_id waits_for;   /* The node that delays purging; NODE_NONE = none. */
    size_t peer_count;
    struct leaderless_backlog peers[CLUSTER_NODES_MAX]; /* In order of number. */
};
/* O(writes that are kept for peers). */
void node_leaderless_summary(const struct leaderless_shards *shards,
                             struct leaderless_summary *out_summary);
/* The keys repaired here since the start, plus those that differ without a majority. */
uint64_t node_leaderless_findings(const struct leaderless_shards *shards);

#endif
