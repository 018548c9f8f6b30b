/* The transactions that a shard takes part in: one row each, and an index of their keys in memory.
 *
 * Rows are numbered from 0 and reused, so that they are loaded without an iterator and leave few
 * tombstones. META has their number (struct layout).
 */
#ifndef Q_DB_CROSS_SHARD_LOCK_TABLE_H
#define Q_DB_CROSS_SHARD_LOCK_TABLE_H

#include "base/os/hash_table.h"
#include "db/cross_shard/locks.h"
#include "db/cross_shard/messages.h"

#define PENDING_LOCK_BUCKETS 1024

enum lock_state {
    LOCK_WAITING, /* It holds nothing here, and keeps younger transactions from its keys. */
    LOCK_HELD,
    LOCK_COMMITTED /* At its home: it has no keys any more. */
};

/* A key that a transaction holds or waits for. */
struct key_claim {
    struct hash_entry link;
    struct lock_owner *owner;
    struct key_claim *next; /* Of the same owner, in the order in which they were asked for. */
    size_t size;
    uint8_t key[];
};

struct lock_owner {
    struct hash_entry link;
    struct lock_head head;
    enum lock_state state;
    hlc_time stamp;           /* Of the last grant. */
    struct key_claim *claims; /* Owned. */
    struct key_claim *last_claim;
    struct buf deliveries; /* Owned; once committed. */
    size_t row;
    /* For the leader's recovery; no part of the state. Storing the row clears them. */
    uint64_t recover_at_ms;
    bool is_settled; /* It is known to be aborted, or to be applied everywhere. */
};

struct lock_table {
    struct lock_owner **owners; /* Owned: by row; NULL = free. */
    size_t capacity;
    size_t first_free; /* No row below it is free. */
    struct hash_table by_id;
    struct hash_table by_key;
    uint64_t seed; /* Of by_key: clients choose the keys, so they must not know the hashes. */
    size_t holder_count;
    size_t wide_count;              /* Of those that hold or wait for more than keys. */
    struct lock_owner *wide_holder; /* NULL = none. */
    /* Of a leader; no part of the state. The last LOCK that it proposed for a key with that hash,
     * and for the whole shard. */
    raft_index *proposed; /* Owned: PENDING_LOCK_BUCKETS, or NULL. */
    raft_index proposed_wide;
};

/* NULL = the shard has no such row. */
struct lock_owner *lock_owner_find(const struct machine *machine, struct attempt_id id);
/* The one in a row below layout.lock_rows; NULL = the row is free. */
struct lock_owner *lock_owner_at(const struct machine *machine, size_t row);
/* It is waiting, and has no keys. */
struct lock_owner *lock_owner_add(struct machine *machine, const struct lock_head *head);
/* Adds those of a sound list of keys that it has not claimed yet. */
void lock_owner_claim(struct machine *machine, struct lock_owner *owner, struct bytes keys);
void lock_owner_set(struct machine *machine,
                    struct lock_owner *owner,
                    enum lock_state state,
                    enum lock_scope scope);
/* Whether it is queued behind a lock on the whole shard. */
bool lock_owner_waits_for_shard(const struct machine *machine, const struct lock_owner *owner);
/* Whether it must wait: another one holds one of its keys, or an older one waits for it. *out_ahead
 * is the length of the longest such queue. */
bool lock_owner_is_blocked(const struct machine *machine,
                           const struct lock_owner *owner,
                           uint32_t *out_ahead);
/* Writes its row into the overlay. */
void lock_owner_store(struct machine *machine, struct lock_owner *owner);
/* Deletes its row, and frees it. */
void lock_owner_remove(struct machine *machine, struct lock_owner *owner);
/* Who holds the key against reads; NULL = nobody. */
const struct lock_owner *lock_holder_of(const struct machine *machine, struct bytes key);

#endif
