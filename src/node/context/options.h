/* The settings of a node. They do not change while it runs. */
#ifndef Q_NODE_CONTEXT_OPTIONS_H
#define Q_NODE_CONTEXT_OPTIONS_H

#include "base/ids.h"
#include "base/limits.h"
#include "core/cluster/map.h"

#define NODE_ADDRESS_SIZE_MAX 262 /* host:port */

/* The first group of keys. */
#define GROUP_FIRST ((group_id)1)

/* As many as the log has streams (store/wal/wal.h). */
#define SHARDS_MAX 4096

struct own_shard {
    struct cluster_split first_key; /* In ranges; empty for the first shard. */
    /* Its replicas, as places in node_options.addresses, the first one in front. */
    uint8_t count;
    uint8_t places[CLUSTER_REPLICAS_MAX];
};

/* A keyspace that the first nodes create by themselves. At most one shard for each of the first
 * nodes. */
struct own_keyspace {
    /* Nodes will come and go by themselves. So the first keyspace is to be on all of them before
     * this one is made: a fixed number of replicas would hold back who leaves a small cluster. */
    bool has_guests;
    /* As in a create command. `replication` does not count. shard_count 0: nothing is wanted. */
    struct cluster_keyspace keyspace;
    struct own_shard shards[CLUSTER_NODES_MAX];
};

struct node_options {
    char self[NODE_ADDRESS_SIZE_MAX]; /* Own peer address, one of the list. */
    char addresses[CLUSTER_NODES_MAX][NODE_ADDRESS_SIZE_MAX]; /* Those of the static list. */
    size_t address_count;
    uint32_t heartbeat_ms;
    uint32_t election_min_ms;
    uint32_t election_max_ms;
    /* A group that had nothing to do for so long goes quiet (node/raft/liveness.h); at least
     * some heartbeats above election_min_ms, whatever is said; 0 = never. */
    uint32_t quiet_after_ms;
    /* Shards led here are read by leases of this length (core/raft/lease.h); 0 = by ReadIndex. */
    uint32_t lease_ms;
    uint32_t request_timeout_ms; /* Deadline of a request without its own; default 5000. */
    uint32_t linger_ms;          /* Wait of what is replicated for company; 0 = none. */
    uint32_t purge_max;          /* For tests: as struct machine's; the same on all nodes. */
    size_t snapshot_chunk_size;  /* Bytes of rows in a compressed chunk; 0 = the usual. */
    uint64_t background_rate;    /* Bytes a second of each snapshot, and of checksums; 0 = any. */
    uint64_t value_size_max;
    uint32_t bitmap_size_max; /* 0 = VALUE_SIZE_MAX. */
    uint64_t log_keep_bytes;
    /* The log on disk for absent members may reach this size or that of the data, whichever is
     * larger (node/raft/log/retention.h); 0 = none is retained for them. */
    uint64_t log_retain_min;
    /* Hard limit, also in recovery (node/context/log_memory.h); 0 = none. */
    uint64_t log_memory_max;
    /* The limit and the ceiling of db/machine/memory/meter.h; 0 = none. */
    uint64_t command_memory_max;
    uint64_t entry_memory_max;
    uint64_t wal_segment_size;
    size_t append_size_max;   /* Of one AppendEntries message; 0 = APPEND_SIZE_MAX. */
    size_t apply_size_max;    /* Applied in one go; 0 = APPLY_BYTES_MAX. */
    size_t inflight_max;      /* Appends under way to one follower; 0 = INFLIGHT_MESSAGES_MAX. */
    size_t parked_max;        /* Requests waiting for anything; past it BUSY. */
    size_t waiting_bytes_max; /* Bytes of waiting requests; 0 = WAITING_BYTES_MAX. */
    size_t changes_bytes_max; /* Of changes remembered for watchers; 0 = CHANGES_BYTES_MAX. */
    size_t log_pending_max;   /* Bytes that wait for the log device; 0 = LOG_PENDING_MAX. */
    size_t window_bytes_max;  /* Unacknowledged, of one stream to a peer; 0 = its own default. */
    size_t pieces_bytes_max;  /* Of large messages that wait for one peer; 0 = their default. */
    /* Bytes of stream entries kept for moving readers; 0 = STREAM_HISTORY_BYTES_MAX. */
    size_t stream_history_max;
    uint32_t replication; /* Replicas of each group; 0 = on every node. The same on all nodes. */
    /* Groups that the keys are dealt out to, 1..SHARDS_MAX; 0 = 1. The same on all nodes and at
     * each start, until a cluster map says it. */
    uint32_t shard_count;
    /* How often a group that was written to compares a part of its replicas' states; 0 = never. */
    uint32_t checksum_every_ms;
    uint64_t checksum_step_bytes; /* The part; 0 = CHECKSUM_STEP_BYTES. */
    /* A node that was not heard for so long gets no new replica, and another one takes over its
     * vote on the cluster map; 0 = DEAD_AFTER_MS. */
    uint32_t dead_after_ms;
    /* ... and after so long, what it holds is made anew elsewhere; 0 = never. Not below
     * dead_after_ms. */
    uint32_t replace_after_ms;
    uint32_t moves_max; /* Replicas that come to or leave a node at a time; 0 = 4. */
    /* The percentage of a leader's time for handing over keys in a reshard; 0 = 100. */
    uint32_t reshard_pace;
    /* A leader hands over to the node that the map prefers after leading so long; 0 = never. */
    uint32_t prefer_after_ms;
    /* Peer addresses of members to be let in by, when the data directory belongs to no cluster. The
     * list is not looked at then. */
    char contacts[NODES_MAX][NODE_ADDRESS_SIZE_MAX];
    size_t contact_count;
    bool await_invite; /* Likewise, and waits for a member that was told of it (node_invite). */
    /* A majority of the listed nodes may form the cluster (core/cluster/boot/founding.h); the same
     * on all of them. */
    bool boots_by_majority;
    bool never_founds;         /* It only comes back into a cluster that exists. */
    uint32_t founding_wait_ms; /* For members of an existing cluster to connect. */
    /* A listed node whose disk was lost comes back as a new one; else it waits for its old disk. */
    bool rejoin;
    /* An empty node joins a cluster that a listed node knows, under a new number (--auto-join). */
    bool joins_formed;
    /* The cluster takes nobody in who was not invited (node_invite), but for one in the place of a
     * member that has lost its disk. The same on all nodes. */
    bool invited_only;
    /* `causal` requests to leaderless shards are answered from the one copy that takes them: it
     * waits so long for what their clients have seen, and then refuses. 0 = the others are asked
     * for what it lacks. */
    uint32_t own_replica_ms;
    /* Members that were silent for so long are asked for a sign of life, so that links_silent_ms is
     * right whoever has something in common; 0 = only when somebody looks
     * (node/control/health/local_status.h). */
    uint32_t watch_ms;
    /* After a peer was silent for RESUME_SILENCE_MS, and is the same process still, its writes to
     * leaderless shards are taken only when it has been back for so long. For clients that rely on
     * a replica that was cut off being behind for a while. Needs watch_ms below that silence. */
    uint32_t resume_delay_ms;
    /* The limit on hints for other nodes (leaderless/hints/hints.h); 0 = no hinted handoff. */
    size_t hint_bytes_max;
    /* No new member is let in while the map has no users: it might serve anybody meanwhile. */
    bool joins_need_users;
    /* After a restart it serves what needs no Raft majority though too few others have said what
     * they remember of it. It still asks, and stops when its directory is an old copy. */
    bool resume_alone;
    /* Of two nodes, one that cannot remove the other for want of its vote may go on without it:
     * compat/common/node/force_single_node.h. */
    bool goes_on_alone;
    /* An empty node at a member's address replaces it at once, and the cluster map is rebuilt when
     * such nodes were its majority: compat/common/node/map_rebuild.h. The same on all nodes.
     */
    bool rebuilds_map;
    /* A known cluster is forgotten when all its nodes are empty: core/cluster/boot/empty_check.h.
     */
    bool founds_anew;
    uint16_t rebuild_version; /* The cluster version that a rebuild needs, if later than 2. */
    /* A leaderless shard whose replicas all are on dead nodes that are being removed begins empty
     * elsewhere; else it waits for one of them. The same on all nodes. */
    bool gives_up_lost;
    /* Likewise, but only before cluster version 5, whose map records who was named while dead. */
    bool gives_up_unfinalized;
    /* After its removal the node is emptied and restarted (control/map/removal.h). */
    bool starts_over;
    /* A node that refuses connections is given up at once, whatever replace_after_ms says. */
    bool replaces_stopped;
    /* The nonce of the first cell of its process (core/cluster/processes.h); 0 = it is that one. */
    uint64_t first_cell;
    char zone[CLUSTER_NAME_SIZE_MAX]; /* For the spread of replicas; may be empty. */
    bool is_in_jar; /* It is looked at, and will not run: node/offline/offline_node.h. */
    /* Borrowed; NULL = none. `own` and `rebuilds_map` need one. */
    const struct node_policy *policy;
    struct own_keyspace own; /* That the cluster is to have besides the first one. */
    /* For tests: the node behaves like a program that supports no newer cluster version than this;
     * 0 = CLUSTER_VERSION_MAX. */
    uint16_t version_max;
    bool preloads;    /* Stored rows are loaded into free memory (node/background/preload.h). */
    bool scripts_off; /* The node neither accepts nor runs scripts. */
    uint32_t script_time_ms;     /* 0 = SCRIPT_TIME_DEFAULT_MS. */
    uint32_t script_slice_steps; /* For tests: a script is suspended this often; 0 = by time. */
    size_t script_memory_max;    /* 0 = SCRIPT_MEMORY_DEFAULT. */
    uint64_t seed;               /* Randomness comes from here alone. */
};

#define RESUME_SILENCE_MS 500
/* Three elections in a row, and a restart. */
#define DEAD_AFTER_MS 10000

#endif
