/* The entries of a copy's log (copies.h), as they are kept in memory. */
#ifndef Q_NODE_LEADERLESS_COPY_ENTRY_H
#define Q_NODE_LEADERLESS_COPY_ENTRY_H

#include "core/leaderless/vector.h"
#include "node/context/payload.h"
#include "store/wal.h"

/* What an entry of a copy's log is; the numbers are those in the log, and none of Raft's. */
enum copy_entry_kind {
    COPY_WRITE = 64,  /* An operation of some origin, in its order: a record. */
    COPY_REPAIR = 65, /* A version that came in another way: a record, and V is left alone. */
    COPY_JUMP = 66,   /* All versions of another replica have come: its V. */
    COPY_RESTORE = 67 /* What the key should be, whatever V says: a record (scrub.h). */
};
static inline bool copy_entry_is_known(unsigned kind)
{
    return kind >= COPY_WRITE && kind <= COPY_RESTORE;
}

/* Who waits for an entry. Of a peer's COPY_WRITE only `node` is set: its origin wants a receipt. */
struct copy_return {
    node_id node;     /* NODE_NONE = nobody. */
    uint64_t request; /* Its name for what it asked. */
    uint32_t number;  /* Of a question; 0 = a write is to be confirmed. */
};

struct copy_entry {
    struct payload *payload; /* One reference. */
    wal_ticket ticket;       /* Durable then. */
    enum copy_entry_kind kind;
    uint32_t key_tag; /* A hash of its key, once a search has passed it; else 0. */
    struct dot dot;   /* Of its record. */
    struct copy_return answer_to;
    /* What the key was when it was applied. */
    struct dot newest;
    bool has_replaced; /* A value that was there. */
    bool was_merged;   /* With the value that was there: the key may have parts. */
};

struct copy_state;
struct raft_entry;

/* What the log holds of a copy at start. */
struct copy_log_found {
    const struct copy_state *state; /* NULL: it knows none. */
    const struct raft_entry *entries;
    size_t count;
    uint64_t first; /* Index of entries[0]. */
};

#endif
