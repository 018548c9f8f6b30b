/* The state of a node's groups, which only node/groups and node/raft see. The first sections are
 * the parts that the named modules keep there. */
#ifndef Q_NODE_GROUPS_PRIVATE_H
#define Q_NODE_GROUPS_PRIVATE_H

#include "node/groups/groups.h"
#include "node/links/channels.h"

struct log_tail;

/* ---- raft/leader_notices.h ---- */

struct leader_notices {
    uint64_t map_version; /* The last map version that has caused notices. */
    uint64_t send_at_ms;
    uint32_t rounds_left;
    bool has_stepped_down; /* A leader here stepped down, so an empty list is sent too. */
};

/* ---- raft/log/append_batching.h ---- */

struct append_batching_peer {
    struct list link;    /* In linger.peers while appends wait for the peer. */
    uint64_t sent_at_ms; /* When entries were last released to the peer. */
    bool is_busy;        /* The last two releases had entries, and came in close succession. */
    bool owes_ack;       /* The peer has not acknowledged the last release. */

    /* The next two fields describe the appends that wait. */
    bool is_needed; /* A commit depends on one of them. */
    bool is_spare;  /* The peer is a spare follower in all their shards. */

    /* The next two fields are set only within append_batching_release. */
    bool is_due;
    bool gets_entries;
};

struct append_batching {
    struct list replicas;     /* Leaders with an append that waits. */
    struct list peers;        /* struct append_batching_peer. */
    uint64_t committed_at_ms; /* Time of the latest commit of a shard that this node leads. */
};

/* ---- raft/log/group_commit.h ---- */

/* Zeroed = nothing is held. */
struct group_commit {
    bool is_on;
    uint64_t waiting; /* Entries that were held in the last turn. */
    uint64_t began_ms;
    uint32_t turns;

    /* Calls of group_commit_note_write and group_commit_note_answer since the last turn. */
    uint32_t write_count;
    uint32_t answered_count;
};

/* ---- raft/log/kept_log.h ---- */

struct kept_log {
    bool is_dirty; /* The file lacks some entries. */
    bool has_file;
    uint64_t retry_at_ms; /* After a failure to write the file. */
};

/* ---- raft/retention/log_tails.h ---- */

struct log_tails {
    struct log_tail *items; /* Owned; sorted by group. */
    size_t count;
};

/* ---- raft/apply/memory_limits.h ---- */

/* A node's state of the exchange of limits. */
struct memory_limits {
    bool is_in_use;   /* Some node or shard is known to have a limit. */
    uint64_t changes; /* Counts changes of the peers' reported limits. */
    uint64_t ask_at_ms;
};

/* ---- raft/apply/recent_messages.h ---- */

/* The memory that the messages of all local replicas share. */
struct message_memory {
    struct list records; /* The records of all replicas; the oldest first. */
    size_t bytes;
};

/* ---- the state of all groups ---- */

/* Messages of Raft that leave together at the end of the turn (raft_batch.c). */
struct raft_batch {
    struct buf messages;
    group_id group; /* Of the first message. */
    bool is_mixed;  /* Some messages are of other groups. */
};

/* The state that the Raft shards keep for each peer. */
struct raft_peer {
    struct peer *peer;     /* Borrowed. */
    struct list watched;   /* Watches of quiesced replicas that depend on the peer (liveness.h). */
    struct list life_link; /* In groups->lives when `watched` is not empty. */

    struct raft_batch batches[CHANNEL_COUNT];
    struct list batch_link; /* In groups->batches. */

    struct append_batching_peer linger;

    uint64_t memory_limit;       /* As the peer has reported it (apply/memory_limits.h). */
    uint64_t memory_incarnation; /* The incarnation that reported the limit; 0 = none. */

    /* The rollback check (rollback_driver.h). */
    struct high_water_tracker witness; /* The peer's incarnations; replicas record its promises. */
    struct buf resume_rows;            /* Queries that are sent as one message. */
    uint64_t stale_incarnation;        /* An incarnation found to run on an old directory. */

    uint64_t stream_after_ms;     /* After a failed snapshot, no other is sent to it before then. */
    uint8_t disk_level;           /* As the peer has reported it (node/groups/disk_space.h). */
    uint64_t disk_level_until_ms; /* When that report expires. */
};

/* The replacement of a replica's state by a snapshot, from the last chunk until Raft is told. */
struct installation {
    struct replica *replica; /* Borrowed; NULL = none is under way. */
    raft_index index;
    raft_term index_term;
    bool keeps_log; /* The replica is quarantined, and its log goes beyond the snapshot. */
    bool is_flushing;
    uint64_t poll_at_ms;
};

struct groups {
    /* The lower parts of the node; borrowed. */
    struct node_context *ctx;
    struct links *links;
    struct groups_events events;
    observe_entry_fn observe_entry; /* From apply_observe; may be NULL. */
    void *observer;

    struct disk_space *disk_space; /* Owned. */
    struct eviction *eviction;     /* Owned (eviction/usage.h). */
    struct route **routes;         /* Owned: one for each group of the cluster, sorted. */
    size_t route_count;
    struct replica **replicas; /* Owned array: the local replicas, sorted by group. */
    size_t replica_count;
    struct list dirty;        /* Touched replicas (those with work); a turn visits only these. */
    struct list batches;      /* Peers with messages of Raft that have not left yet. */
    struct list saving;       /* Replicas that wait for the log device. */
    struct timer_heap timers; /* One timer for each replica. */
    struct append_batching linger;
    struct leader_notices leader_notices;
    struct group_commit gathering;
    struct log_sender *log_sender;       /* Owned. */
    struct archive_holds *archive_holds; /* Owned. */
    struct victims *victims;             /* Owned. */
    struct raft_trace *trace; /* Owned; NULL unless a group is traced (inspect/trace.h). */
    struct log_tails log_tails;
    struct kept_log kept_log;
    struct memory_limits memory_limits;
    struct long_entry *long_entry;      /* Owned; NULL until an entry needs it. */
    struct payload *long_entry_payload; /* One reference: the log may drop its own. May be NULL. */
    uint64_t long_entry_began_ms;
    uint64_t announce_at_ms;     /* stall_announce sends nothing before this time. */
    struct list lives;           /* Peers that quiesced replicas monitor. */
    uint64_t lives_at_ms;        /* When `lives` is checked next. */
    uint64_t was_busy_at_ms;     /* When the event loop last resumed after a stall. */
    uint64_t was_busy_before_ms; /* The previous value of `was_busy_at_ms`. */
    /* The node had already passed its rollback check when a replica was added. The check of such a
     * later replica blocks only its own group, not the whole node. */
    bool has_taken_part;
    uint64_t log_bytes;          /* Total size of the logs of all replicas. */
    struct list streams;         /* Snapshots being sent: struct snapshot_sender, owned. */
    struct list streams_wanted;  /* Replicas that wait to send a snapshot, oldest first. */
    struct snapshots *snapshots; /* Owned (snapshot_private.h). */
    struct installation installation;
    uint64_t last_stream_id;
    uint64_t resume_at_ms; /* When the next rollback check has work. */
    uint64_t resume_log_at_ms;
    struct buf own_starts;  /* Owned: earlier incarnations of this directory, 8 bytes each. */
    struct list checks_due; /* Replicas that need a checksum, by due time. */
    uint64_t checks_at_ms;  /* No checksum entry is proposed before this time. */
    struct list checksums;  /* Checksum jobs, which run one after the other. */
    size_t checksum_count;
    struct list reports; /* Replicas with an unanswered checksum report, by time. */
    struct list fenced;  /* Quarantined replicas, whose state is to be replaced. */
    struct buf replies;  /* Replies of the batch being applied. */
    struct change_memory change_memory;
    struct message_memory message_memory;
    size_t outcome_bytes;      /* Memory of all remembered replies. */
    struct list kept_outcomes; /* Reply caches of removed replicas, oldest first (reply_cache.c). */
};

#endif
