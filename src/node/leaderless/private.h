/* The state of the leaderless shards. */
#ifndef Q_NODE_LEADERLESS_PRIVATE_H
#define Q_NODE_LEADERLESS_PRIVATE_H

#include "base/check.h"
#include "node/leaderless/copies.h"
#include "node/leaderless/copy_time.h"
#include "node/leaderless/rounds/replica_choice.h"

/* What the leaderless shards keep of a peer. */
struct copies_peer {
    struct peer *peer; /* Borrowed. */
    bool shares_shard;
    bool is_greeted; /* It was told once since it connected what the copies here have. */
    bool is_spare;   /* The last quorum write to a shared shard was acknowledged without it. */
    uint64_t resumes_at_ms; /* Its writes are not taken before (node_options.resume_delay_ms). */
    struct buf said;        /* Messages that leave together. */
    struct list said_link;  /* In copies->talking. */
    /* How much of its present silence passed while this node was not isolated. */
    uint64_t confirmed_silence_ms;

    /* Its clock (copy_clock.h). */
    bool has_wall;          /* It has reported its time. */
    bool is_wall_set;       /* It goes by the nodes' common time already. */
    bool has_unstored_step; /* A restart would undo its last step. */
    bool is_stepping;      /* Its time has stepped to cluster time, and the others are to follow. */
    int64_t wall_ahead_ms; /* Its time minus this node's monotonic clock. */
    uint64_t wall_heard_at_ms;
};

/* The node's copies. */
struct copies {
    /* The parts below; borrowed. */
    struct node_context *ctx;
    struct links *links;
    struct groups *groups;
    struct router *router;

    replica_is_behind_fn is_behind; /* See copies_watch_replicas; may be NULL. */
    const void *is_behind_context;

    struct list all;
    size_t count;
    size_t transfer_count; /* Of them: are given a state. */
    size_t new_count;      /* Of them: had no whole state at the last beat. */
    struct list logging;
    struct list news;
    struct origin_clock clock;
    struct stable stable;
    bool knows_stable;       /* Of the others: no time below it is given out. */
    wal_ticket clock_ticket; /* Of a ceiling on its way into the log; 0 = none is. */
    hlc_time ceiling;        /* That one. */
    hlc_time first_stamp;    /* Of this process; 0 = none was given out yet. */
    hlc_time low;            /* Of all copies here, as reported last. */
    hlc_time newest;         /* Written by anybody, as far as is known. */
    hlc_time cleaned;        /* What was stable when deletions were forgotten last ... */
    uint64_t clean_at_ms;    /* ... and when the next key may be due, in ms since 1970; 0 = none. */
    uint64_t wanted_until_ms; /* The clock is in use. */
    uint64_t busy_until_ms;   /* Something is written, read or moved. */
    bool is_moving;           /* Some shard with a copy here, or that copy is apart. */
    bool is_parting;          /* Some copy remembers an origin that has left. */
    int64_t wall_off_ms;      /* The wall clock here is so far ahead of it, as the log remembers. */
    uint64_t wall_saved_at_ms;
    int64_t time_ahead_ms; /* The nodes' common time, against the monotonic clock. */
    uint64_t looked_at_ms; /* At those of the others. */
    bool is_clock_set;
    uint64_t clock_asked_ms;   /* When it was needed first; 0 = never. */
    bool is_wall_off;          /* The wall clock is far from it. */
    bool is_urgent;            /* One of `news` has an `urgency`. */
    uint64_t push_at_ms;       /* Until then `news` linger. */
    uint64_t spares_at_ms;     /* Until then spare peers are not sent quorum writes. */
    uint64_t spares_served_ms; /* When they last were. */
    uint64_t beat_at_ms;
    uint64_t apply_at_ms; /* When to try a stalled engine again; UINT64_MAX = it is not stalled. */
    uint64_t fill_at_ms;  /* A successor here can go on. */
    size_t own_pages;     /* Read for successors here, in this turn. */
    size_t page_keys_max; /* See page_set_keys_max; 0 = not set. */
    uint64_t report_at_ms;
    uint64_t flushed_at_ms;
    uint64_t life_at_ms;
    wal_ticket drained_ticket; /* The last that any copy was given, also one that has gone. */
    struct scrubs scrubs;
    struct list talking;                 /* Peers with messages that have not left yet. */
    struct rounds *rounds;               /* Owned. */
    struct merging *merging;             /* Owned. */
    struct pieces *pieces;               /* Owned. */
    struct hints *hints;                 /* Owned. */
    struct origin_operation *operations; /* Owned: scratch for messages. */
    uint32_t fetches;                    /* The last number given to one. */
    group_id last_filled;                /* The successor that was last read a page of this node. */
    struct copy_time copy_time;
    struct conflicts *conflicts; /* Owned; NULL = there was none. */
};

/* Durable entries wait for the engine to finish a flush. */
static inline bool copies_are_stalled(const struct copies *copies)
{
    return copies->apply_at_ms != UINT64_MAX;
}

/* An entry that the copy's log holds. Borrowed until the next one is logged. */
static inline struct copy_entry *copy_entry_at(const struct copy *copy, raft_index index)
{
    Q_CHECK(index >= copy->first && index <= copy->last);
    return &copy->entries[index & (copy->capacity - 1)];
}

#endif
