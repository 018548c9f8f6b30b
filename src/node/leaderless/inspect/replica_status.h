/* The status of a node's leaderless replicas, for status pages and the simulator. */
#ifndef Q_NODE_LEADERLESS_INSPECT_REPLICA_STATUS_H
#define Q_NODE_LEADERLESS_INSPECT_REPLICA_STATUS_H

#include "core/cluster/map.h"
#include "core/leaderless/vector.h"
#include "node/context/change_page.h"
#include "node/parts.h"

/* The writes of this node that a peer lacks. */
struct leaderless_backlog {
    node_id node;
    bool is_live;
    uint64_t operations;
    uint64_t bytes;
    uint64_t age_ms; /* Age of the oldest missing write; 0 = none is missing. */
};

struct leaderless_status {
    group_id group;
    bool is_whole;     /* The replica has a complete state. */
    bool needs_resync; /* It may lack writes until it has fetched the state of all its peers. */
    /* In a reshard: the seal (a stop of writes to the old shards) up to which this replica had all
     * their writes (cluster_keyspace.filled). */
    uint64_t filled;
    uint64_t last_entry; /* Index of the last entry of the replica's log. */
    uint64_t log_bytes;
    uint64_t unapplied;   /* Log entries that are not applied yet. */
    uint64_t forgettable; /* Deleted or expiring keys, which will be purged eventually. */
    struct vector applied;
    /* For each entry of the version vector `applied`: the timestamp of that origin's last write
     * here. The entry itself can be later, because heartbeats advance it too. */
    hlc_time last_writes[VECTOR_MAX];
    size_t peer_count;
    struct leaderless_backlog peers[REPLICAS_MAX];
};

/* Number of leaderless replicas on this node. `place` below indexes them, in no particular
 * order. */
size_t node_leaderless_count(const struct leaderless_shards *shards);
void node_leaderless_status(const struct leaderless_shards *shards,
                            size_t place,
                            struct leaderless_status *out_status);
/* Returns the applied log index of a replica. Cheaper than node_leaderless_status. */
uint64_t node_leaderless_applied(const struct leaderless_shards *shards,
                                 size_t place,
                                 group_id *out_group);
/* Hashes the replica's visible contents, so replicas that read alike hash alike. Returns 0 if this
 * node has no replica of `group`. O(keys). */
uint64_t node_leaderless_hash(struct leaderless_shards *shards, group_id group);
/* Hashes one key, ignoring its expiry time; the hash is 0 if the key does not exist. Returns false
 * if the local replica is not the change feed source `source`, has changes numbered `next` or
 * later, or cannot be read. */
bool node_leaderless_key_hash(struct leaderless_shards *shards,
                              group_id group,
                              struct change_source source,
                              uint64_t next,
                              struct bytes key,
                              uint64_t *out_hash);
/* Totals over all leaderless replicas of a node. */
struct leaderless_summary {
    size_t count;
    uint64_t forgettable;
    uint64_t comparisons;     /* Complete anti-entropy passes over a replica since startup. */
    uint64_t repairs;         /* Keys that anti-entropy has repaired here since startup. */
    uint64_t differing;       /* Keys that differ between replicas without a majority. */
    uint64_t tombstone_bytes; /* Largest size of not yet stable tombstones in one CRDT value. */
    uint64_t hints;           /* Hints kept for other nodes: one for each write and target. */
    uint64_t hint_bytes;
    uint64_t hints_delivered; /* Since startup. */
    uint64_t hints_dropped;
    uint64_t stranded_sent; /* This and the next: the counters of struct stranded (stranded.h). */
    uint64_t stranded_scanned;
    uint64_t stalled_ms; /* Longest time without progress among the incoming state transfers. */
    node_id waits_for;   /* The node that delays purging; NODE_NONE = none. */
    size_t peer_count;
    struct leaderless_backlog peers[CLUSTER_NODES_MAX]; /* Sorted by node id. */
};
/* O(writes that are kept for peers). */
void node_leaderless_summary(const struct leaderless_shards *shards,
                             struct leaderless_summary *out_summary);
/* The keys repaired here since the start, plus those that differ without a majority. */
uint64_t node_leaderless_findings(const struct leaderless_shards *shards);

#endif
