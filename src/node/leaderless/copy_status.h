/* What a node can say of its copies of leaderless shards: for status pages and the simulator. */
#ifndef Q_NODE_LEADERLESS_COPY_STATUS_H
#define Q_NODE_LEADERLESS_COPY_STATUS_H

#include "core/cluster/map.h"
#include "core/leaderless/vector.h"
#include "node/context/change_page.h"
#include "node/parts.h"

/* What a peer lacks of this node's writes. */
struct copy_backlog {
    node_id node;
    bool is_live;
    uint64_t operations;
    uint64_t bytes;
    uint64_t age_ms; /* Of the oldest of them; 0 = it lacks nothing. */
};

struct copy_status {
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
    struct copy_backlog peers[REPLICAS_MAX];
};

/* The leaderless shards that this node has a copy of, in no order. */
size_t node_copy_count(const struct copies *copies);
void node_copy_status(const struct copies *copies, size_t place, struct copy_status *out_status);
/* Entries of its log that are in the state, counted for ever; without the rest of its status. */
uint64_t node_copy_applied(const struct copies *copies, size_t place, group_id *out_group);
/* The same for copies in which reads find the same; 0 = there is no copy here. O(n). */
uint64_t node_copy_hash(struct copies *copies, group_id group);
/* The same of one key, whose time to live is taken not to be over; 0 = there is none. False when
 * the copy here is not that source, has changes from `next` on, or cannot be read. */
bool node_copy_key_hash(struct copies *copies,
                        group_id group,
                        struct change_source source,
                        uint64_t next,
                        struct bytes key,
                        uint64_t *out_hash);
/* All copies of a node together. */
struct copies_summary {
    size_t count;
    uint64_t forgettable;
    uint64_t comparisons;     /* Of a copy with the others, since start, all of it. */
    uint64_t repairs;         /* Keys that were wrong here, since start. */
    uint64_t differing;       /* Keys that differ, and no majority agrees. */
    uint64_t tombstone_bytes; /* The most in one merged value that are not stable yet. */
    uint64_t hints;           /* Kept for other nodes: one for each write and target. */
    uint64_t hint_bytes;
    uint64_t hints_delivered; /* Since start. */
    uint64_t hints_dropped;
    uint64_t stalled_ms; /* The longest that a state transfer to this node has got no further. */
    node_id waits_for;   /* Deletions are kept until this node has had them; NODE_NONE = nobody. */
    size_t peer_count;
    struct copy_backlog peers[CLUSTER_NODES_MAX]; /* In order of number. */
};
/* O(writes that are kept for peers). */
void node_copies_summary(const struct copies *copies, struct copies_summary *out_summary);
/* Keys that were found to be wrong here since the start, and those of which nobody can tell. */
uint64_t node_copy_findings(const struct copies *copies);

#endif
