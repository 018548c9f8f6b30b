/* The entries and the state record of a leaderless replica's log (shards.h), as they are kept in
 * memory. */
#ifndef Q_NODE_LEADERLESS_STORAGE_LOG_ENTRY_H
#define Q_NODE_LEADERLESS_STORAGE_LOG_ENTRY_H

#include "core/leaderless/lifecycle/life_view.h"
#include "core/raft/log.h"
#include "node/context/payload.h"
#include "node/leaderless/repair/scan_position.h"
#include "store/wal/wal.h"

/* The kinds of log entries. The numbers are stored in the WAL, and differ from those of Raft
 * entries. */
enum leaderless_entry_kind {
    /* A record from the ordered stream of the replica that wrote it. */
    LEADERLESS_ENTRY_WRITE = 64,
    /* A record from outside a stream; the version vector is unchanged. */
    LEADERLESS_ENTRY_REPAIR = 65,
    LEADERLESS_ENTRY_JUMP = 66,    /* The version vector adopted at the end of a state transfer. */
    LEADERLESS_ENTRY_RESTORE = 67, /* A record that overwrites its key unconditionally (scrub.h). */
    /* A record from a stream that has no effect yet (delayed_writes.h); since cluster version 8. */
    LEADERLESS_ENTRY_DELAYED = 70
};
static inline bool leaderless_entry_is_known(unsigned kind)
{
    return (kind >= LEADERLESS_ENTRY_WRITE && kind <= LEADERLESS_ENTRY_RESTORE) ||
           kind == LEADERLESS_ENTRY_DELAYED;
}

static inline bool leaderless_entry_writes_key(enum leaderless_entry_kind kind)
{
    return kind != LEADERLESS_ENTRY_JUMP && kind != LEADERLESS_ENTRY_DELAYED;
}

/* The coordinator that waits for an entry. For a peer's write only `node` is set: that peer wants a
 * confirmation. For a delayed write only `request` is set, to the time at which it is due. */
struct leaderless_return {
    node_id node;     /* NODE_NONE = none waits. */
    uint64_t request; /* The coordinator's id for its request. */
    uint32_t number;  /* Sequence number of a read request; 0 = confirm a write. */
};

struct leaderless_entry {
    struct payload *payload; /* Holds one reference. */
    wal_lsn ticket;          /* The log position at which the entry is durable. */
    enum leaderless_entry_kind kind;
    uint32_t key_tag; /* Hash of the key, cached by the first search; else 0. */
    struct dot dot;   /* The id of the record's write. */
    struct leaderless_return answer_to;
    /* The following fields are set when the entry is applied. */
    bool has_replaced; /* The key had a value. */
    bool has_changed;  /* The entry changed the key. */
};

/* The contents of a replica's STATE record in the WAL. */
struct leaderless_state {
    raft_index released; /* Entries up to this index have been dropped. */
    struct vector gone;  /* The last write of each replica among the dropped entries. */
    bool is_new;         /* The replica has no complete state, unless a JUMP follows. */
    bool is_retired;     /* The replica was removed; its rows may still exist. */
    /* A restart needs no scan for stranded writes (repair/stranded.h). */
    bool skips_stranded_scan;
    bool needs_resync; /* The replica must resynchronize with its peers (struct replica_life). */
    bool knows_newest; /* This and `newest` are as in struct leaderless_replica. */
    hlc_time newest;
    /* For a new shard of a reshard. The old keyspace is sealed against writes in some map version;
     * this is that version once the replica has copied all writes from before it, and else 0. */
    uint64_t filled;
    /* Position of an unfinished state transfer. */
    struct scan_position resume;
    struct life_start start;
};
#define LEADERLESS_STATE_SIZE_MAX (61 + (size_t)24 * VECTOR_MAX + (size_t)4 * CLUSTER_REPLICAS_MAX)
void leaderless_state_write(struct writer *w, const struct leaderless_state *state);
/* Returns false if the bytes are not a leaderless state, such as those of a Raft group. */
bool leaderless_state_read(struct bytes in, struct leaderless_state *out_state);

/* What the WAL holds of a replica at startup. */
struct leaderless_log_found {
    const struct leaderless_state *state; /* NULL if the WAL has no STATE record. */
    const struct raft_entry *entries;
    size_t count;
    uint64_t first; /* Index of entries[0]. */
};

#endif
