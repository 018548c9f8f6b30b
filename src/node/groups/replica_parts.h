/* The state that the modules of node/raft keep in each replica (replica_state.h). Each section
 * names the module that explains and changes it. */
#ifndef Q_NODE_GROUPS_REPLICA_PARTS_H
#define Q_NODE_GROUPS_REPLICA_PARTS_H

#include "base/limits.h"
#include "base/list.h"
#include "base/os/buf.h"
#include "core/raft/raft.h"
#include "store/wal/wal.h"

struct replica;

/* ---- raft/shard_clock.h ---- */

/* A leader's state; valid in `term` only. */
struct shard_clock {
    raft_term term;
    raft_index change_index; /* The last entry that may change the offset. */
    raft_index purge_index;  /* The last tick that removes expired keys before a rewind. */
    uint64_t rewind_to_ms;   /* Target time of the last rewind proposed. */
    uint64_t compared_at_ms; /* Writes compare shard time with cluster time once per ms. */
    uint64_t ahead_since_ms; /* When the shard was found to be ahead; 0 = it is not. */
    bool has_begun;          /* An OP_CLOCK was proposed. */
};

/* ---- raft/liveness.h ---- */

/* Records that a quiesced replica depends on a peer being alive. */
struct liveness_watch {
    struct list link; /* In the peer's `watched`. */
    struct replica *replica;
};

/* The watches of one replica; empty while it is not quiesced. */
struct liveness_watches {
    struct liveness_watch of[REPLICAS_MAX];
    uint32_t count;
    node_id leader; /* The leader at the time of quiescing. */
};

/* ---- raft/checksum/checksum_compare.h ---- */

struct checksum_compare_result {
    node_id node;
    uint64_t hash;
    bool is_told; /* The leader has acted on the verdict for this result. */
};

/* All zero: no entry is being compared. */
struct checksum_compare {
    raft_term term;
    raft_index index;
    struct checksum_compare_result results[REPLICAS_MAX];
    size_t count;
    bool is_split; /* The lack of a majority has been reported. */
};

/* ---- raft/checksum/checksum.h ---- */

/* A replica's last result, which is resent until the leader answers. */
struct checksum_result {
    raft_term term;
    raft_index index; /* 0 = none. */
    uint64_t hash;
    uint64_t again_at_ms;
    uint32_t tries;
};

/* The checksum state of one replica. */
struct replica_checksums {
    struct list due_link; /* In groups->checks_due, if it leads and has data to check. */
    uint64_t due_ms;
    struct buf cursor;         /* Owned: where the next step begins; empty = at the beginning. */
    raft_index written_index;  /* Last entry applied that may have changed the state. */
    raft_index step_index;     /* Last checksum entry applied. */
    raft_index round_index;    /* The entry that began the current round; 0 = not seen. */
    raft_index whole_index;    /* Start of the last round in which all replicas agreed. */
    raft_index proposed_index; /* The last step proposed here. */
    uint64_t applied_at_ms;    /* When step_index was applied. */
    bool round_is_whole;       /* All replicas have agreed so far in this round. */
    uint32_t repeats;          /* Rounds repeated because some replica missed a step. */
    bool is_hashing;           /* The replica has a job in groups->checksums. */
    struct checksum_result result;
    struct list report_link; /* In groups->reports: the result has no answer yet. */
    struct checksum_compare comparison;
};

/* ---- raft/checksum/quarantine.h ---- */

/* What a replica still has to do after a wrong count of keys. */
enum miscount_step { MISCOUNT_NONE, MISCOUNT_HAND_OVER, MISCOUNT_QUARANTINE };

struct quarantine {
    bool is_up;
    raft_index at;    /* Applied index of the untrusted state; 0 = not quarantined. */
    wal_lsn ticket;   /* The quarantine is durable once the log is synced up to here. */
    struct list link; /* In groups->fenced, also while `miscount` is set. */
    uint64_t ask_at_ms;
    uint32_t count; /* Number of quarantines since `since_ms`. */
    uint64_t since_ms;
    enum miscount_step miscount;
    uint64_t miscount_count; /* Wrong counts that this replica has found since its last snapshot. */
    uint64_t hand_over_count; /* Transfers for a quarantined peer since `miscount` was set. */
    uint64_t hand_over_at_ms; /* Earliest next leadership transfer after a wrong count. */
    raft_index installed;     /* Index of the last snapshot; wrong counts before it are ignored. */
    node_id requester;        /* The quarantined peer that last asked for a snapshot. */
    uint64_t requested_at_ms; /* When `requester` asked. */
};

/* ---- raft/apply/layout_migration.h ---- */

struct layout_migration {
    raft_term term;         /* The term in which `index` was proposed. */
    raft_index index;       /* Index of the last OP_MAINTAIN. */
    raft_index empty_index; /* The applied index at which the shard was found to have no keys. */
    bool was_converting;    /* layout_migration_is_converting at the last turn. */
    uint64_t at_ms;         /* No entry is proposed before this time. */
};

/* ---- raft/apply/memory_limits.h ---- */

/* At a leader: the limit at the end of its log, and the term, reports and map from which it was
 * computed. */
struct logged_limit {
    uint64_t bytes;
    raft_term term;
    uint64_t changes;
    uint64_t map_version;
};

/* ---- raft/apply/recent_messages.h ---- */

/* The messages of one replica. */
struct recent_messages {
    struct list records;     /* Owned; the oldest first. */
    hlc_time complete_after; /* The records are complete for all entries after this stamp. */
    hlc_time reached;        /* The stamp of the last applied entry. */
    uint64_t published_ms;   /* When a message or predecessor may last have come; 0 = never. */
};

/* ---- raft/apply/reply_cache.h ---- */

struct reply_cache {
    struct list blocks; /* Owned; the oldest first. */
    size_t bytes;
    raft_index last;         /* The entry noted last; 0 = none. */
    hlc_time complete_after; /* Every write with a later timestamp is in the cache. */
};

/* ---- raft/inspect/role_history.h ---- */

#define ROLE_HISTORY_MAX 16

struct role_change {
    uint64_t at_ms; /* Monotonic. */
    raft_term term;
    node_id leader;
    enum raft_role role;
};

/* All zero: empty. */
struct role_history {
    struct role_change changes[ROLE_HISTORY_MAX]; /* A ring. */
    uint64_t total;
};

#endif
