/* The Raft log in memory: entry descriptors in a ring that the caller owns.
 *
 * DESIGN
 *
 * Everything after the compaction point is in memory and bounded by bytes; older entries may
 * still be on disk (history.h). The core stores descriptors; payload bytes
 * belong to the node, and only those of configurations are ever looked at. The ring does not grow
 * by itself: the caller asks raft_log_room before feeding entries and hands over a larger ring with
 * raft_log_grow.
 *
 * Index 0 does not exist; `start_index` / `start_term` describe the entry just before the first one
 * held (the snapshot's last entry), 0/0 for a log that holds everything.
 */
#ifndef Q_CORE_RAFT_LOG_H
#define Q_CORE_RAFT_LOG_H

#include "base/bytes.h"
#include "base/ids.h"

typedef uint64_t raft_term;
typedef uint64_t raft_index;

enum raft_entry_kind {
    RAFT_ENTRY_NOOP = 1, /* Begins a term (Raft paper, section 8) or renews a lease; no payload. */
    RAFT_ENTRY_COMMAND = 2, /* A client command; Raft does not read the payload. */
    RAFT_ENTRY_CONFIG = 3,  /* The payload is a configuration, joint or not (configuration.h). */
    RAFT_ENTRY_LEAVE = 4    /* Leaves the joint configuration before it; empty payload. */
};

struct raft_entry {
    raft_term term;
    hlc_time hlc; /* Leader's clock, larger than every earlier entry's. */
    enum raft_entry_kind kind;
    struct bytes payload; /* Borrowed from the node until it leaves the log. */
};

struct raft_log {
    struct raft_entry *slots; /* Borrowed: `capacity` entries, a power of two. */
    size_t capacity;
    raft_index start_index;
    raft_term start_term;
    raft_index last_index; /* start_index when empty. */
    uint64_t bytes;        /* Sum of raft_entry_size over the entries held. */
};

/* Bytes an entry counts for in every window and limit: its payload plus a fixed overhead. */
#define RAFT_ENTRY_OVERHEAD 32
static inline size_t raft_entry_size(const struct raft_entry *entry)
{
    return entry->payload.size + RAFT_ENTRY_OVERHEAD;
}

void raft_log_init(struct raft_log *log, struct raft_entry *slots, size_t capacity);
/* Returns how many entries fit before the ring must grow. One slot is reserved for a new leader's
 * no-op, which is appended without a check. So grow the ring as soon as this is 0, not only before
 * adding entries. */
size_t raft_log_room(const struct raft_log *log);
/* Moves the entries to the ring `slots`, which must be large enough. Returns the old ring for the
 * caller to free. */
struct raft_entry *raft_log_grow(struct raft_log *log, struct raft_entry *slots, size_t capacity);
/* Returns the entry at `index`, in (start_index, last_index]. The pointer is valid until the log
 * changes. */
const struct raft_entry *raft_log_at(const struct raft_log *log, raft_index index);
/* Term of an index in [start_index, last_index]; false when it is compacted away or not there. */
bool raft_log_term(const struct raft_log *log, raft_index index, raft_term *out_term);
raft_term raft_log_last_term(const struct raft_log *log);
/* Returns the largest index in [start_index, from] whose term is <= `term`, or start_index. That is
 * the last index at which this log can agree with a log that has `term` at `from` (Raft paper, end
 * of section 5.3). `from` is clamped to last_index, and returned unchanged if it is below
 * start_index. */
raft_index raft_log_floor(const struct raft_log *log, raft_index from, raft_term term);
/* Appends after last_index. The ring must have room. */
void raft_log_append(struct raft_log *log, const struct raft_entry *entry);
/* Drops every entry with an index > last. */
void raft_log_truncate_after(struct raft_log *log, raft_index last);
/* Drops every entry with an index <= upto; upto must be held or equal start_index. */
void raft_log_compact(struct raft_log *log, raft_index upto);
/* Empties the log, and restarts it after (index, term). Used when a snapshot is installed. */
void raft_log_reset(struct raft_log *log, raft_index index, raft_term term);

#endif
