/* The log as recovery sees it: what each group has in it, read within a bound on memory.
 *
 * DESIGN (docs/decisions/0054-one-memory-budget.md)
 *
 * Most entries on disk are dead: released, or replaced by later ones. Only later records say so, so
 * the log is read twice. The first pass keeps no entry; it finds each group's last STATE and which
 * of its entry records are still valid. The second pass loads those behind the start of the log.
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
    uint64_t record; /* Number of the first one among those records, from 0. */
    size_t count;
};

enum startup_stream_mode {
    STREAM_UNSEEN,     /* The second pass has not reached the start of its log. */
    STREAM_COMPACTING, /* Entries are applied and dropped. */
    STREAM_LOADING,
    STREAM_SKIPPING /* Nobody will use its entries. */
};

/* What the log says of one group. */
struct startup_stream {
    group_id group;
    bool has_state;
    bool has_leaderless;
    struct group_state state;
    struct leaderless_state leaderless; /* Instead, of a leaderless shard. */

    /* The first pass: valid entries on disk, including those before the start of the log. */
    raft_index disk_first;
    size_t disk_count;
    struct entry_run *runs; /* Owned. */
    size_t run_count;
    uint64_t record_count; /* Entry records met so far in this pass. */

    /* The second pass. */
    size_t run_at;
    size_t seen_count; /* Of the valid entries. */
    enum startup_stream_mode mode;
    struct machine *machine;           /* Owned, while a Raft group is compacted. */
    struct leaderless_replica *shadow; /* Owned, while a leaderless shard is. */
    bool is_compacted; /* `state` or `leaderless` has a later start than the one on disk. */
    struct raft_entry *entries; /* Owned, and so are their payloads. */
    size_t count;
    size_t capacity;
    raft_index first; /* Index of entries[0]. */
};

struct startup {
    struct startup_stream **streams; /* Owned, sorted by group. */
    size_t stream_count;
    struct startup_stream *last; /* The last one asked for: entries of a group come in a row. */
    struct control *control;     /* Borrowed: its clock is in the log, too. */
    bool malformed;
    uint64_t memory_left;     /* That the entry records from here to the end would take. */
    struct machine *applying; /* Has the node's scratch memory, and a batch that is not written. */
    uint64_t compacted_count; /* Entries. */
    uint64_t loaded_memory;
    struct buf replies; /* Of the entry being applied; nobody waits for them. */
    int failure;        /* Of the engine. */
};

/* NULL when the log says nothing of the group. */
struct startup_stream *startup_find(const struct startup *recovery, group_id group);

/* ---- startup_compact.c ---- */

/* Takes the next entry of the stream's log. True when it is done with: it need not be loaded.
 * `is_old`: too far from the end of the log to be kept. Errors are left in recovery->failure. */
bool startup_compact_entry(struct startup *recovery,
                           struct startup_stream *stream,
                           const struct wal_entry *entry,
                           bool is_old);
/* After the last entry, or a failure: makes what was applied persistent, and frees what it took. */
void startup_compact_finish(struct startup *recovery);

#endif
