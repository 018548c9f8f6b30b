/* A node's state of one group: its route, and its local Raft replica if there is one. The functions
 * of a replica are in raft/replica.h.
 *
 * The *rollback check* is the startup test for an outdated data directory (raft/rollback_driver.h).
 */
#ifndef Q_NODE_GROUPS_REPLICA_STATE_H
#define Q_NODE_GROUPS_REPLICA_STATE_H

#include "base/os/timer_heap.h"
#include "core/cluster/boot/rollback_check.h"
#include "core/hlc/hlc.h"
#include "core/raft/raft.h"
#include "db/machine/machine.h"
#include "node/context/payload.h"
#include "node/groups/changes.h"
#include "node/groups/replica_parts.h"
#include "node/links/channels.h"
#include "node/parts.h"
#include "store/wal/wal.h"

/* A SAVE effect of Raft, and the log position at which it is durable. */
struct save_ticket {
    uint64_t number;
    wal_lsn ticket;
};

/* A message that must not leave before a save is durable. */
struct gated_message {
    struct list link;
    uint64_t save;
    node_id to;
    enum channel channel;
    size_t size;
    uint8_t body[];
};

/* The highest term and index that a peer has promised to one group, for the peer's rollback
 * check. */
struct group_high_water_mark {
    node_id peer;
    struct high_water_tracker witness;
};

/* One group's Raft state, log and state machine on this node. */
struct replica {
    struct groups *groups; /* Borrowed, as is `ctx`. */
    struct node_context *ctx;
    group_id group;
    struct raft raft;
    struct raft_entry *slots;  /* Owned: the ring buffer that holds Raft's log. */
    struct payload **payloads; /* Owned: payload of each index held, same ring positions. */
    size_t capacity;           /* Capacity of `slots` and `payloads`. */
    raft_index payload_first;  /* Payloads are held for [first, last]. */
    raft_index payload_last;
    struct machine machine;
    struct hlc clock;
    struct shard_clock shard_clock;
    struct layout_migration layout_migration;
    struct logged_limit logged_limit;
    struct save_ticket saves[RAFT_SAVES_MAX];
    size_t save_first;
    size_t save_count;
    struct list gated;
    size_t gated_count;
    size_t gated_bytes;
    enum raft_role role; /* As of the last ROLE effect. */
    raft_term term;
    node_id leader;
    uint64_t fresh_at_ms;    /* When the leader sent a commit index that is now applied. */
    raft_index fresh_wanted; /* A commit index not yet applied, heard at fresh_wanted_at_ms. */
    uint64_t fresh_wanted_at_ms;
    /* The latest requested flush persists the state up to this index; 0 = none was needed. */
    raft_index flush_index;
    raft_index long_index; /* The last entry whose first try was interrupted. */
    bool is_log_held;   /* A long script is running, and a new log entry would discard its work. */
    bool awaits_memory; /* The next entry, or a read before it, waits for memory. */
    bool awaits_disk;   /* Applying waits for disk space. */
    bool awaits_scan;   /* A worker thread is reading the rows of the next entry. */
    bool is_stalled;    /* Applying waits for one of those three, a flush or the fiber. */
    bool state_durable; /* A STATE record is on disk, so startup can detect a lost log. */
    raft_index noted_commit; /* The commit index in the last STATE record. */
    uint64_t noted_at_ms;    /* When that record was written. */

    uint64_t logged_since_noted; /* Memory that replay needs for the entries after that record. */
    uint64_t log_memory_noted;   /* This replica's part of ctx->log_memory. */

    struct rollback_check rollback_check;    /* Raft messages are blocked until it ends. */
    struct group_high_water_mark *witnesses; /* Owned: one for each peer that has been heard. */
    size_t witness_count;
    struct follower_lag *follower_lags; /* Owned; see follower_lag.h. */
    size_t follower_lag_count;

    struct replica_checksums checks;
    struct quarantine quarantine;
    bool has_resigned;         /* node_resign has begun a leadership transfer. */
    bool is_leaving;           /* retire_replica has been called. */
    uint64_t leaving_since_ms; /* When `is_leaving` was set. */

    struct changes changes; /* Keys that recent entries have changed. */
    struct recent_messages messages;
    struct reply_cache reply_cache;
    struct role_history role_history;
    struct liveness_watches watches; /* The peers that a quiesced replica monitors (liveness.h). */

    struct list dirty_link;   /* In groups->dirty: Raft may have effects. */
    struct list saving_link;  /* In groups->saving: saves are in flight. */
    struct list linger_link;  /* In groups->linger.replicas. */
    struct timer timer;       /* In groups->timers: see replica_schedule. */
    uint64_t log_bytes_noted; /* This replica's part of groups->log_bytes. */
    struct list stream_link;  /* In groups->streams_wanted. */
    uint64_t stream_asked_ms; /* When the replica last asked to send a snapshot. */
    node_id stream_to;        /* The recipient of that snapshot. */

    /* The state that higher parts keep of this replica; they own it. */
    struct router_replica *requests;
    struct reconfig *reconfig;
    struct resharding_job *resharding; /* Set while the replica leads and has keys to migrate. */
};

/* A local replica's lack of disk space (node/groups/disk_admission.h). This state outlives a
 * dropped replica. */
struct replica_space {
    bool is_blocked;         /* The replica has declined data, and still has no room for it. */
    uint64_t wanted_size;    /* Bytes for which a blocked replica needs room. */
    uint64_t declined_at_ms; /* When its next entry was first declined; 0 = it was not. */
    uint64_t live_size; /* Reported size of an up-to-date replica; valid until `live_until_ms`. */
    uint64_t live_until_ms;
    uint64_t free_at_ms; /* Earliest next attempt to free its outdated data. */
    bool asks_to_drop;
    bool awaits_snapshot; /* The replica was dropped, and is still empty. */
};

/* What the node knows of a group of the cluster, whether it has a replica of it or not. */
struct route {
    group_id group;
    struct replica *replica; /* Owned; NULL = none here. */
    bool is_leaderless;      /* The group uses `leaderless` instead of `replica`. */
    bool is_gone;            /* Removed from the map; kept only for pending replies. */
    struct leaderless_replica *leaderless; /* Owned; NULL = none here. */
    node_id hint;                          /* The leader as reported by another node; a fallback. */
    node_id announced;                     /* The leader by the newest notice (leader_notices.h). */
    raft_term announced_term;
    uint64_t requests;    /* Requests submitted on this node, for metrics. */
    uint64_t stored_size; /* Bytes of one replica (node/groups/disk_space.h). */
    struct replica_space space;
    struct router_shard *router; /* The router's state of the group, which the router owns. */
};

#endif
