/* The settings of a node. They do not change while it runs. */
#ifndef Q_NODE_CONTEXT_OPTIONS_H
#define Q_NODE_CONTEXT_OPTIONS_H

#include "base/ids.h"
#include "base/limits.h"
#include "core/cluster/map.h"

#define NODE_ADDRESS_SIZE_MAX 262 /* host:port */

/* The first group that holds keys; group 0 holds the cluster map. */
#define GROUP_FIRST ((group_id)1)

/* The number of streams that the log supports (store/wal/wal.h). */
#define SHARDS_MAX 4096

struct own_shard {
    struct cluster_split first_key; /* For placement by key range; empty for the first shard. */
    /* The shard's replicas, as indexes into node_options.addresses, in order of preference. */
    uint8_t count;
    uint8_t places[CLUSTER_REPLICAS_MAX];
};

/* A keyspace that the founding nodes create automatically. It has at most one shard for each
 * founding node. */
struct own_keyspace {
    /* Nodes will join and leave automatically. The cluster's first keyspace must then be set to
     * replicate on all nodes before this keyspace is created, because a fixed replica count would
     * keep a node from leaving a small cluster. */
    bool has_guests;
    /* As in a create command, but `replication` is ignored. shard_count 0 = no keyspace is
     * created. */
    struct cluster_keyspace keyspace;
    struct own_shard shards[CLUSTER_NODES_MAX];
};

struct node_options {
    char self[NODE_ADDRESS_SIZE_MAX]; /* Own peer address, one of `addresses`. */
    char addresses[CLUSTER_NODES_MAX][NODE_ADDRESS_SIZE_MAX]; /* The bootstrap list. */
    size_t address_count;
    uint32_t heartbeat_ms;
    uint32_t election_min_ms;
    uint32_t election_max_ms;
    /* A group that is idle for this long is quiesced (node/raft/liveness.h). The value is raised to
     * at least a few heartbeats above election_min_ms; 0 = never. */
    uint32_t quiet_after_ms;
    /* Shards led here are read by leases of this length (core/raft/lease.h); 0 = by ReadIndex. */
    uint32_t lease_ms;
    uint32_t request_timeout_ms; /* Deadline of a request without its own; default 5000. */
    uint32_t linger_ms;          /* Longest delay to batch writes for replication; 0 = none. */
    uint32_t purge_max; /* For tests: most keys that one entry removes; equal on all nodes. */
    uint32_t work_max;  /* For tests: a lower work limit for commands; equal on all nodes. */
    size_t snapshot_chunk_size; /* Bytes of rows in a compressed chunk; 0 = default. */
    uint64_t background_rate;   /* Bytes a second for a snapshot or checksum; 0 = no limit. */
    uint64_t value_size_max;
    uint32_t bitmap_size_max; /* 0 = VALUE_SIZE_MAX. */
    uint64_t log_keep_bytes;
    /* The log on disk for absent members may reach this size or that of the data, whichever is
     * larger (node/raft/retention/retention.h); 0 = none is retained for them. */
    uint64_t log_retain_min;
    /* Hard limit on the logs in memory, also during replay at startup (node/context/log_memory.h);
     * 0 = none. */
    uint64_t log_memory_max;
    /* The memory that one command may use before it is refused, and the memory that a committed log
     * entry may use before the node stops (db/machine/memory/meter.h); 0 = no limit. */
    uint64_t command_memory_max;
    uint64_t entry_memory_max;
    uint64_t wal_segment_size;
    size_t append_size_max;   /* Bytes in one AppendEntries; 0 = APPEND_SIZE_MAX. */
    size_t apply_size_max;    /* Bytes applied in one batch; 0 = APPLY_BYTES_MAX. */
    size_t inflight_max;      /* Appends under way to one follower; 0 = INFLIGHT_MESSAGES_MAX. */
    size_t parked_max;        /* Waiting requests; further ones get BUSY. */
    size_t waiting_bytes_max; /* Bytes of waiting requests; 0 = WAITING_BYTES_MAX. */
    size_t changes_bytes_max; /* Bytes of changes kept for watchers; 0 = CHANGES_BYTES_MAX. */
    size_t log_pending_max;   /* Bytes that wait for the log device; 0 = LOG_PENDING_MAX. */
    size_t window_bytes_max;  /* Unacknowledged bytes of one stream to a peer; 0 = default. */
    size_t pieces_bytes_max;  /* Bytes of large messages queued for one peer; 0 = default. */
    /* Bytes of stream entries kept for blocked readers that must register again after an election
     * or a reshard; 0 = STREAM_HISTORY_BYTES_MAX. */
    size_t stream_history_max;
    uint32_t replication; /* Replicas of each group; 0 = on every node. The same on all nodes. */
    /* Number of shards of the first keyspace, 1..SHARDS_MAX; 0 = 1. It must be the same on all
     * nodes and at each start, until a cluster map records it. */
    uint32_t shard_count;
    bool awaits_restore; /* As in struct cluster_list. The same on all founders. */
    /* How often a group that was written to compares checksums of a part of its replicas' data; 0 =
     * never. */
    uint32_t checksum_every_ms;
    uint64_t checksum_step_bytes; /* Size of that part; 0 = CHECKSUM_STEP_BYTES. */
    /* A node that is silent for this long gets no new replica, and another node takes over its vote
     * in group 0; 0 = DEAD_AFTER_MS. */
    uint32_t dead_after_ms;
    /* The replicas of a node that is silent for this long are rebuilt on other nodes; 0 = never.
     * Not below dead_after_ms. */
    uint32_t replace_after_ms;
    uint32_t moves_max; /* Concurrent replica moves to or from a node; 0 = 4. */
    /* The percentage of a leader's time that a reshard may use to migrate keys; 0 = 100. */
    uint32_t reshard_pace;
    /* After leading for this long, a leader transfers leadership to the node that the map prefers;
     * 0 = never. */
    uint32_t prefer_after_ms;
    /* Peer addresses of members to ask for admission, when the data directory belongs to no
     * cluster. The bootstrap list is then ignored. */
    char contacts[NODES_MAX][NODE_ADDRESS_SIZE_MAX];
    size_t contact_count;
    bool await_invite; /* Ignore the bootstrap list, and wait for an invitation (node_invite). */
    /* A majority of the listed nodes may form the cluster (core/cluster/boot/founding.h); the same
     * on all of them. */
    bool boots_by_majority;
    bool never_founds;         /* The node may rejoin an existing cluster, but never founds one. */
    uint32_t founding_wait_ms; /* Wait for members of an existing cluster before founding one. */
    /* A listed node whose disk was lost comes back as a new node; otherwise it waits for its old
     * disk. */
    bool rejoin;
    /* With --auto-join: if a node of the bootstrap list knows an existing cluster, an empty node
     * joins that cluster under a new node id. */
    bool joins_formed;
    /* The cluster admits only invited nodes (node_invite), and nodes that replace a member that has
     * lost its disk. The same on all nodes. */
    bool invited_only;
    /* If not 0, a `causal` request to a leaderless shard is answered only by the replica that
     * receives it. That replica waits this long for the writes that the client has seen, and then
     * refuses. 0 = it asks the other replicas for what it lacks. */
    uint32_t own_replica_ms;
    /* Members that are silent for this long are pinged, so that links_silent_ms is accurate even
     * for peers that share no shard with this node; 0 = they are pinged only when status is
     * requested (node/control/health/local_status.h). */
    uint32_t watch_ms;
    /* When a peer returns from RESUME_SILENCE_MS of silence without having restarted, its writes to
     * leaderless shards stay hidden for this long. For clients that expect a replica to lag for a
     * while after a partition. Needs watch_ms < RESUME_SILENCE_MS. */
    uint32_t resume_delay_ms;
    /* The limit on hints for other nodes (leaderless/hints/hints.h); 0 = no hinted handoff. */
    size_t hint_bytes_max;
    /* No node may join while the map has no users, because it might serve unauthenticated clients
     * meanwhile. */
    bool joins_need_users;
    /* After a restart, the node serves requests that need no Raft majority even if too few peers
     * have answered the rollback check (is the data directory an outdated copy?). The check goes
     * on, and stops the node if it fails. */
    bool resume_alone;
    /* In a cluster of two, a node that lacks the other's vote to remove it may continue as a single
     * node: compat/common/node/force_single_node.h. */
    bool goes_on_alone;
    /* An empty node at a member's address replaces that member at once, and the cluster map is
     * rebuilt if a majority of group 0 was replaced: compat/common/node/map_rebuild.h. The same on
     * all nodes. */
    bool rebuilds_map;
    /* A known cluster is forgotten when all its nodes are empty: core/cluster/boot/empty_check.h.
     */
    bool founds_anew;
    /* If all replicas of a leaderless shard are on dead nodes that are being removed, the shard
     * restarts empty on other nodes; otherwise it waits for one of them. The same on all nodes. */
    bool gives_up_lost;
    /* How long the cluster awaits the writes of a node that was removed while it was away
     * (control/map/handover.h); 0 = not at all. */
    uint32_t removed_wait_ms;
    /* K of the dialect `partitioned`: the copies that guests make up for; 0 = there are none. */
    uint8_t partition_size;
    /* After its removal the node is emptied and restarted (control/map/removal.h). */
    bool starts_over;
    /* A node that refuses connections is replaced at once, whatever replace_after_ms says. */
    bool replaces_stopped;
    /* The nonce of the first cell (node) of this process (core/cluster/processes.h); 0 = this node
     * is the first cell. */
    uint64_t first_cell;
    char zone[CLUSTER_NAME_SIZE_MAX]; /* For the spread of replicas; may be empty. */
    bool is_in_jar;                   /* Opened by an offline tool: node/offline/offline_node.h. */
    /* Borrowed; NULL = none. `own` and `rebuilds_map` need one. */
    const struct node_policy *policy;
    struct own_keyspace own; /* A keyspace to create besides the first one. */
    /* For tests: the node behaves like a program that supports no newer cluster version than this;
     * 0 = CLUSTER_VERSION_MAX. */
    uint16_t version_max;
    bool preloads;    /* Stored rows are loaded into free memory (node/background/preload.h). */
    bool scripts_off; /* The node neither accepts nor runs scripts. */
    uint32_t script_time_ms;      /* 0 = SCRIPT_TIME_DEFAULT_MS. */
    uint32_t script_slice_steps;  /* For tests: steps between suspensions; 0 = by time. */
    uint32_t command_slice_steps; /* Likewise for commands (db/machine/slice.h). */
    size_t script_memory_max;     /* 0 = SCRIPT_MEMORY_DEFAULT. */
    uint64_t seed;                /* The node's only source of randomness. */
};

#define RESUME_SILENCE_MS 500
/* Long enough for three elections in a row, and a restart. */
#define DEAD_AFTER_MS 10000

#endif
