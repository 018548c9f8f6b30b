/* Reads the write-ahead log at startup, within a bound on memory, to find each group's entries and
 * state.
 *
 * DESIGN (docs/decisions/0161)
 *
 * Most entries on disk are dead: released, or replaced by later ones. Only later records say so, so
 * the log is read twice. The first pass keeps no entry; it finds each group's last STATE and which
 * of its entry records are still valid. The second pass loads those after the start of the group's
 * log.
 *
 * With options.log_memory_max, entries that are too far from the end of the log are not loaded but
 * compacted as they come: applied to the engine if it lacks them, and dropped. The result is the
 * state of a node that had applied and compacted more before it stopped. Raft entries that are not
 * known to be committed are always loaded.
 */
#ifndef Q_NODE_CONTROL_LIFECYCLE_STARTUP_LOG_H
#define Q_NODE_CONTROL_LIFECYCLE_STARTUP_LOG_H

#include "node/context/context.h"
#include "node/leaderless/shards.h"
#include "node/raft/replica.h"

/* Valid entries that are consecutive among the entry records of their group. */
struct entry_run {
    uint64_t record; /* Number of the run's first entry among those records, from 0. */
    size_t count;
};

enum startup_stream_mode {
    STREAM_UNSEEN,     /* The second pass has not reached the start of its log. */
    STREAM_COMPACTING, /* Entries are applied and dropped. */
    STREAM_LOADING,
    STREAM_SKIPPING /* The entries are not needed. */
};

/* What the log says of one group. */
struct startup_stream {
    group_id group;
    bool has_state;
    bool has_leaderless;
    struct group_state state;
    struct leaderless_state leaderless; /* Replaces `state` for a leaderless shard. */

    /* The first pass: valid entries on disk, including those before the start of the log. */
    raft_index disk_first;
    size_t disk_count;
    struct entry_run *runs; /* Owned. */
    size_t run_count;
    uint64_t record_count; /* Entry records met so far in this pass. */

    /* The second pass. */
    size_t run_at;
    size_t seen_count; /* Valid entries seen so far. */
    enum startup_stream_mode mode;
    struct machine *machine;           /* Owned, while a Raft group is compacted. */
    struct leaderless_replica *shadow; /* Owned, while a leaderless shard is compacted. */
    bool is_compacted; /* `state` or `leaderless` has a later start than the one on disk. */
    struct raft_entry *entries; /* Owned, and so are their payloads. */
    size_t count;
    size_t capacity;
    raft_index first; /* Index of entries[0]. */
};

struct startup {
    struct startup_stream **streams; /* Owned, sorted by group. */
    size_t stream_count;
    struct startup_stream *last; /* Caches the last lookup; a group's entries come in runs. */
    struct control *control;     /* Borrowed. The log also holds its leaderless clock. */
    bool malformed;
    uint64_t memory_left;     /* Memory that the remaining entry records would take. */
    struct machine *applying; /* The machine that has the scratch memory and an unwritten batch. */
    uint64_t compacted_count; /* Entries applied and dropped. */
    uint64_t loaded_memory;
    struct buf replies; /* Replies of the entry being applied, which are discarded. */
    int failure;        /* The engine's first error. */
};

/* NULL when the log says nothing of the group. */
struct startup_stream *startup_find(const struct startup *startup, group_id group);

/* ---- startup_compact.c ---- */

/* Offers the next entry of the stream's log for compaction. Returns true if it need not be loaded.
 * `is_old` means that it is too far from the end of the log to stay in memory. Errors are left in
 * startup->failure. */
bool startup_compact_entry(struct startup *startup,
                           struct startup_stream *stream,
                           const struct wal_entry *entry,
                           bool is_old);
/* Call after the last entry or a failure. Makes what was applied persistent, and frees the state
 * machines. */
void startup_compact_finish(struct startup *startup);

#endif
