/* Read-only reports of a node's state, for status pages, metrics and the simulator. */
#ifndef Q_NODE_NODE_STATUS_H
#define Q_NODE_NODE_STATUS_H

#include "base/limits.h"
#include "core/cluster/map.h"
#include "core/raft/raft.h"
#include "node/context/options.h"
#include "node/env.h"
#include "node/parts.h"
#include "node/raft/inspect/group_status.h"
#include "store/wal/wal.h"

struct node_peer_status {
    node_id id;
    char address[NODE_ADDRESS_SIZE_MAX];
    bool connected;
    bool heard;             /* Heard from within the last election timeout. */
    bool is_learner;        /* Is a non-voting member of the first shard's Raft group. */
    raft_index match_index; /* Known only at the leader. */
    raft_index next_index;  /* Known only at the leader. */
};

/* The state of cluster time, the time of day that the nodes agree on
 * (node/links/cluster_clock.h). */
struct node_clock_status {
    uint64_t now_ms;             /* Cluster time. */
    uint32_t sample_count;       /* Clocks sampled. */
    bool is_settled;             /* Cluster time is in use. */
    bool is_confirmed;           /* A majority of all processes agrees with cluster time. */
    bool has_leaderless;         /* The next two fields are valid. */
    int64_t leaderless_ahead_ms; /* Time of the leaderless shards minus cluster time. */
    uint64_t leaderless_lead_ms; /* Lead of leaderless timestamps over those shards' time. */
};
void node_clock_status(const struct node *node, struct node_clock_status *out_status);

struct node_status {
    node_id self;
    bool booted; /* The node knows its cluster. */
    uint64_t cluster_id;
    node_id leader;
    enum raft_role role;
    raft_term term;
    raft_index commit_index;
    raft_index applied_index;
    raft_index last_index;
    raft_index first_index;
    hlc_time shard_time;
    size_t waiting;            /* Requests in flight here. */
    uint64_t forwarded;        /* Requests forwarded to a leader since start. */
    uint64_t elections;        /* Role changes to candidate since start. */
    uint64_t expired_keys;     /* Expired keys removed by local Raft replicas since start. */
    uint64_t expired_fields;   /* The same for fields of hashes. */
    size_t timed_waiters;      /* Blocking commands here that have a timeout. */
    size_t awaited_keys;       /* Keys of all blocking commands here, counted for each command. */
    size_t awaited_group_keys; /* Those of XREADGROUP, which ends if its key is deleted. */
    uint64_t stored_keys;      /* Keys in the local Raft replicas that keep a key count. */
    uint64_t snapshots_sent;   /* Snapshots that this node has delivered since start. */
    size_t lua_bytes;          /* The Lua states that it keeps for compiled scripts. */
    uint64_t messages_dropped; /* Pub/sub messages dropped because a peer did not answer. */
    /* Reads confirmed as leader since start, by method. */
    uint64_t lease_reads;
    uint64_t read_index_reads;
    uint64_t unlogged_writes; /* Writes answered without a log entry since start. */
    size_t checksums_pending; /* Checksum steps that are running or queued. */
    /* Totals since start, over all groups that this node led (docs/internals/checksums.md): */
    uint64_t checksums;            /* Checksum entries proposed. */
    uint64_t divergences;          /* Replicas found to differ from a majority. */
    uint64_t splits;               /* Checksum mismatches without a majority. */
    uint64_t fences;               /* Quarantines of diverged local replicas since start. */
    uint64_t key_count_mismatches; /* Shard copies that failed the check of their key count. */
    struct node_clock_status clock;
    struct wal_stats wal;
    struct node_peer_status peers[CLUSTER_NODES_MAX]; /* In order of id, self included. */
    size_t peer_count;
    char waiting_for[1024]; /* While booting: who is missing, or what is wrong; else empty. */
};
void node_status(const struct node *node, struct node_status *out_status);

/* The node's use of its bounded resources. */
struct node_load {
    size_t requests;
    size_t request_bytes;
    size_t gated_messages; /* Raft messages that wait for a log sync. */
    size_t gated_bytes;
    size_t payloads;    /* Payloads of log entries in memory. */
    bool is_installing; /* A snapshot is being installed. */
    uint64_t id_rows;
    uint64_t id_bytes;
    uint64_t expiring_keys;
};
void node_load(const struct node *node, struct node_load *out_load);
/* Returns the time by which the group's keys expire, in ms since 1970: the timestamp that this node
 * would give the next entry as leader. Returns 0 if the node has no replica of the group. */
uint64_t node_clock_ms(const struct node *node, group_id group);

#endif
