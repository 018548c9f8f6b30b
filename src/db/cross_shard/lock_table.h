/* A shard's lock table: the cross-shard transactions that it takes part in, with one stored row
 * each, and a queue in memory for each key.
 *
 * A transaction is an *owner* here, and its hold on or wait for one key is a *claim*. An owner
 * holds all its keys in the shard or none. It must wait while it conflicts with a holder or with an
 * older waiter. Queues are sorted by age, so they are the same after a restart. A transaction's
 * *home* is the shard that stores its decision and its *deliveries*, the writes for the other
 * shards.
 *
 * Rows are numbered from 0 and reused, so that they are loaded without an iterator and leave few
 * tombstones. The shard's META row stores how many there are (struct layout).
 */
#ifndef Q_DB_CROSS_SHARD_LOCK_TABLE_H
#define Q_DB_CROSS_SHARD_LOCK_TABLE_H

#include "base/list.h"
#include "base/os/hash_table.h"
#include "db/cross_shard/locks.h"
#include "db/cross_shard/messages.h"

#define PENDING_LOCK_BUCKETS    1024
#define PENDING_RELEASE_BUCKETS 61

/* Special values of key_claim.shared_until_ms. */
#define CLAIM_EXCLUSIVE 0
#define CLAIM_SHARED    UINT64_MAX

enum lock_state {
    LOCK_WAITING, /* Holds nothing here, but keeps younger transactions from its keys. */
    LOCK_HELD,
    LOCK_COMMITTED /* Decided, in its home shard; it has no keys any more. */
};

enum owner_kind {
    OWNER_POLLS,   /* Granted its keys only by a log entry of its own. */
    OWNER_AWAITS,  /* Granted its keys by the log entry that unblocks it. */
    OWNER_RESERVES /* As OWNER_AWAITS, but blocks neither commands nor other reservations. */
};

/* The claims on one key. Both lists are sorted by age. */
struct key_queue {
    struct hash_entry link;
    struct list holders;
    struct list waiters;
    struct key_claim *marked; /* Scratch, to find one owner's claim without a search. */
    size_t size;
    uint8_t key[];
};

/* A key that a transaction holds or waits for. */
struct key_claim {
    struct list link;
    struct key_queue *queue;
    struct lock_owner *owner;
    struct key_claim *next; /* The owner's next claim, in the order of request. */
    /* A shared lock turns exclusive when its key or one of its fields expires: nobody may see the
     * key gone while the holder still acts on it. */
    uint64_t shared_until_ms;
    bool is_held;
};

struct lock_owner {
    struct hash_entry link;
    struct list wide_link;
    struct list candidate_link;
    struct lock_head head;
    enum lock_state state;
    enum owner_kind kind;
    hlc_time stamp;           /* Timestamp of the last grant. */
    struct key_claim *claims; /* Owned. */
    struct key_claim *last_claim;
    /* Owned; set once committed. Excludes the writes themselves, which can be large and are only in
     * the row. */
    struct buf deliveries;
    size_t deliveries_size; /* Size of the deliveries in the row, with the writes. */
    uint64_t staged_id;     /* First collection id reserved for STAGE_PAGES; 0 = nothing staged. */
    size_t row;
    /* The remaining fields are the leader's, and are not replicated. */
    uint64_t recover_at_ms;
    bool is_settled; /* Known to be aborted, or to be applied in all shards. */
    /* The log entry that granted this owner's keys granted none to others, so `stamp` is unique. */
    bool has_own_stamp;
    bool may_be_wanted; /* An older owner has begun to wait for one of this owner's keys. */
};

struct lock_table {
    struct lock_owner **owners; /* Owned, indexed by row; NULL = free. */
    size_t capacity;
    size_t first_free; /* No lower row is free. */
    struct hash_table by_id;
    struct hash_table by_key;
    uint64_t seed; /* Hash seed of by_key: clients choose keys, so must not know the hashes. */
    size_t locker_count;    /* Number of owners for which lock_owner_stops_commands holds. */
    struct list wide;       /* Owners that hold or wait for the whole shard. */
    struct list candidates; /* Waiters that the running entry may have unblocked. */
    struct lock_owner *wide_holder; /* The owner that holds the whole shard; NULL = none. */
    /* The remaining fields are the leader's, and are not replicated: the log index of the last LOCK
     * that it proposed, by hash of the key, and for the whole shard. */
    raft_index *proposed; /* Owned: PENDING_LOCK_BUCKETS, or NULL. */
    raft_index proposed_wide;
    raft_index released[PENDING_RELEASE_BUCKETS]; /* Last release proposed, by attempt number. */
};

static inline struct key_claim *claim_at(struct list *link)
{
    return LIST_ITEM(link, struct key_claim, link);
}

static inline struct bytes claim_key(const struct key_claim *claim)
{
    return bytes_of(claim->queue->key, claim->queue->size);
}

static inline bool lock_owner_is_wide(const struct lock_owner *owner)
{
    return owner->head.scope != LOCK_KEYS && owner->state != LOCK_COMMITTED;
}

/* Whether the owner keeps ordinary commands from its keys, or may begin to as soon as another owner
 * releases its locks. */
static inline bool lock_owner_stops_commands(const struct lock_owner *owner)
{
    return owner->state == LOCK_HELD ? owner->kind != OWNER_RESERVES
                                     : owner->state == LOCK_WAITING && owner->kind == OWNER_AWAITS;
}

/* ---- lock_table.c ---- */

/* Returns the shard's lock table, creating it if necessary. */
struct lock_table *lock_table_of(struct machine *machine);
/* NULL = nobody claims the key. */
struct key_queue *key_queue_find(const struct lock_table *table, struct bytes key);
/* NULL = the shard has no such row. */
struct lock_owner *lock_owner_find(const struct machine *machine, struct attempt_id id);
/* Returns the owner in `row`, which is below layout.lock_rows; NULL = the row is free. */
struct lock_owner *lock_owner_at(const struct machine *machine, size_t row);
/* Adds an owner in the state LOCK_WAITING, of the kind OWNER_POLLS, without keys. */
struct lock_owner *lock_owner_add(struct machine *machine, const struct lock_head *head);
/* Queues the owner for those of `keys`, a validated list, that it has not claimed yet. `shared` is
 * a bitmap with a bit for each key: set = shared; keys beyond its end are exclusive. If the owner
 * is a holder, call lock_owner_set afterwards. */
void lock_owner_claim(struct machine *machine,
                      struct lock_owner *owner,
                      struct bytes keys,
                      struct bytes shared);
bool lock_owner_has_claimed(const struct machine *machine,
                            const struct lock_owner *owner,
                            struct bytes keys);
/* Changes the owner's state and scope. The waiters that this may unblock become candidates for
 * locks_grant. */
void lock_owner_set(struct machine *machine,
                    struct lock_owner *owner,
                    enum lock_state state,
                    enum lock_scope scope);
void lock_owner_set_kind(struct machine *machine, struct lock_owner *owner, enum owner_kind kind);
/* Writes the row of an owner that is not committed into the overlay. */
void lock_owner_store(struct machine *machine, const struct lock_owner *owner);
/* Writes the row of an owner that has just been committed. That row never changes again. */
void lock_owner_store_decision(struct machine *machine,
                               struct lock_owner *owner,
                               struct bytes deliveries);
/* Appends a committed owner's deliveries, with their writes. The machine's pending writes must have
 * been committed to the engine. Returns Q_OK, the engine's error, or Q_ECORRUPT. */
int lock_owner_read_deliveries(const struct machine *machine,
                               const struct lock_owner *owner,
                               struct buf *out);
/* Deletes the owner's row and staged pages, and frees the owner. */
void lock_owner_remove(struct machine *machine, struct lock_owner *owner);

/* ---- lock_conflicts.c ---- */

bool lock_owner_is_older(const struct lock_owner *a, const struct lock_owner *b);
/* `now_ms` is the time by which keys expire. */
bool claims_conflict(const struct key_claim *a, const struct key_claim *b, uint64_t now_ms);
/* Whether the owner is queued behind a lock on the whole shard. */
bool lock_owner_waits_for_shard(const struct machine *machine, const struct lock_owner *owner);
/* Whether the owner must wait. Another waiter does not block a key that the owner already holds. */
bool lock_owner_is_blocked(const struct machine *machine,
                           const struct lock_owner *owner,
                           uint64_t now_ms);
/* Returns how many claims are ahead of the owner in the longest of its queues. */
uint32_t lock_owner_count_ahead(const struct machine *machine, const struct lock_owner *owner);
/* Reports the keys that a new waiter is blocked on, and sets may_be_wanted of their holders. */
void lock_owner_note_waiting(const struct machine *machine, const struct lock_owner *owner);
/* Whether an older owner waits for something that `holder` holds. */
bool lock_owner_is_wanted(const struct machine *machine, const struct lock_owner *holder);

/* ---- locks.c ---- */

/* Returns the owner that holds the key against reads; NULL = none. */
const struct lock_owner *lock_holder_of(const struct machine *machine, struct bytes key);

#endif
