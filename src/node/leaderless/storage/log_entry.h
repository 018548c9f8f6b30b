/* The entries of a replica's log (shards.h), as they are kept in memory. */
#ifndef Q_NODE_LEADERLESS_STORAGE_LOG_ENTRY_H
#define Q_NODE_LEADERLESS_STORAGE_LOG_ENTRY_H

#include "core/leaderless/vector.h"
#include "core/raft/log.h"
#include "node/context/payload.h"
#include "node/leaderless/repair/scan_position.h"
#include "store/wal/wal.h"

/* What an entry of a replica's log is; the numbers are those in the log, and none of Raft's. */
enum leaderless_entry_kind {
    LEADERLESS_ENTRY_WRITE = 64,  /* An operation of some origin, in its order: a record. */
    LEADERLESS_ENTRY_REPAIR = 65, /* A record from outside a stream; V is left alone. */
    LEADERLESS_ENTRY_JUMP = 66,   /* All versions of another replica have come: its V. */
    LEADERLESS_ENTRY_RESTORE = 67 /* What the key should be, whatever V says: a record (scrub.h). */
};
static inline bool leaderless_entry_is_known(unsigned kind)
{
    return kind >= LEADERLESS_ENTRY_WRITE && kind <= LEADERLESS_ENTRY_RESTORE;
}

/* The coordinator that waits for an entry. For a peer's write only `node` is set: the origin wants
 * a receipt. */
struct leaderless_return {
    node_id node;     /* NODE_NONE = none waits. */
    uint64_t request; /* Its name for what it asked. */
    uint32_t number;  /* Of a question; 0 = a write is to be confirmed. */
};

struct leaderless_entry {
    struct payload *payload; /* One reference. */
    wal_lsn ticket;          /* Durable then. */
    enum leaderless_entry_kind kind;
    uint32_t key_tag; /* A hash of its key, once a search has passed it; else 0. */
    struct dot dot;   /* Of its record. */
    struct leaderless_return answer_to;
    /* What the key was when it was applied. */
    struct dot newest;
    bool has_replaced; /* A value that was there. */
    bool was_merged;   /* With the value that was there: the key may have parts. */
    bool has_changed;  /* The key is not as it was. */
};

/* What the log's STATE record of a replica says. */
struct leaderless_state {
    raft_index released;         /* Entries up to here are gone, ... */
    struct vector gone;          /* ... and these are the last operations among them. */
    bool is_new;                 /* No complete state, unless a JUMP follows. */
    bool is_retired;             /* The replica has gone; its rows may be there still. */
    bool skips_stranded_scan;    /* As stranded_are_in_log; from cluster version 4. */
    bool needs_resync;           /* As in struct replica_life. */
    uint64_t filled;             /* As in struct replica_life. */
    struct scan_position resume; /* Of an unfinished transfer, from cluster version 4. */
};
#define LEADERLESS_STATE_SIZE_MAX (44 + 24 * VECTOR_MAX)
void leaderless_state_write(struct writer *w, const struct leaderless_state *state);
/* False when the bytes are none, as those of Raft groups are. */
bool leaderless_state_read(struct bytes in, struct leaderless_state *out_state);

/* What the log holds of a replica at start. */
struct leaderless_log_found {
    const struct leaderless_state *state; /* NULL: it knows none. */
    const struct raft_entry *entries;
    size_t count;
    uint64_t first; /* Index of entries[0]. */
};

#endif
