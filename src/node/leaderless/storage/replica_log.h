/* A leaderless replica's log in memory: a ring of entries, each also written to the node's log.
 *
 * replica_log.c appends entries and encodes the STATE record, log_apply.c applies entries, and
 * log_trim.c drops them. This header has what the three share; shards.h has their public functions.
 */
#ifndef Q_NODE_LEADERLESS_STORAGE_REPLICA_LOG_H
#define Q_NODE_LEADERLESS_STORAGE_REPLICA_LOG_H

#include "node/leaderless/shards.h"

/* Bytes that each entry adds to `replica->bytes`, besides its payload. */
#define REPLICA_LOG_ENTRY_OVERHEAD 64

/* Entries that have left memory before the engine flushed their effects. The log on disk keeps
 * them, and a restart replays them. */
struct unflushed {
    raft_index released;  /* The last entry before them. */
    struct vector gone;   /* The replica's `gone` at that entry. */
    uint64_t bytes;       /* Their size, counted as in `replica->bytes`. */
    uint64_t flush_count; /* shards->flush_count when the first of them left. */
};

/* Returns the index up to which the log on disk may be released. */
static inline raft_index replica_log_releasable(const struct leaderless_replica *replica)
{
    return replica->unflushed != NULL ? replica->unflushed->released : replica->first - 1;
}

/* Moves the entries to a new ring. `capacity` is a power of two. */
void replica_log_resize(struct leaderless_replica *replica, size_t capacity);
/* Returns the version vector of a LEADERLESS_ENTRY_JUMP, which has the format of a STATE record. */
struct vector replica_log_decode_jump(const struct leaderless_entry *entry);
/* Returns the replica's share of the node's `keep_bytes`. A replica that has no complete state yet
 * sends no writes to peers, so it does not reduce the shares of the other replicas. */
uint64_t replica_log_keep_share(const struct leaderless_replica *replica, uint64_t keep_bytes);
/* Whether the node's logs use more than `percent` of their memory budget. */
bool replica_log_memory_exceeds(const struct node_context *ctx, uint64_t percent);
/* Drops the oldest entry, even if a peer has not received its write yet. */
void replica_log_force_drop(struct leaderless_replica *replica);

#endif
