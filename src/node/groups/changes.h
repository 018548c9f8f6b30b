/* Remembers recent changes for clients that watch keys: for each local replica, which log entry
 * changed which keys, and how.
 *
 * DESIGN Watchers poll: they name the entry index that they have reached and get a page of the
 * later changes (OP_CHANGES). Any replica can answer, because entries have the same index on all.
 * So a slow watcher costs no memory, and one that reconnects continues from its index. When memory
 * is full, the node's oldest changes are forgotten first; a watcher that asks for them is told the
 * oldest index still known.
 *
 * Changes are derived from what an entry writes, not from its command: a failed condition changes
 * nothing, and the expiry of a key is a change too. Values are not kept.
 *
 * The same records hold the keyspace notifications (db/machine/notify.h), of which an entry may
 * have several for one key.
 *
 * Replicas of leaderless shards use the same memory, with sequence numbers of their own
 * (leaderless/storage/change_feed.h).
 */
#ifndef Q_NODE_GROUPS_CHANGES_H
#define Q_NODE_GROUPS_CHANGES_H

#include "base/list.h"
#include "core/raft/raft.h"
#include "db/machine/notify.h"
#include "db/request.h"
#include "node/context/change_page.h"
#include "node/parts.h"

struct replica;

/* Bytes remembered by a node. */
#define CHANGES_BYTES_MAX ((size_t)32 * 1024 * 1024)
/* Approximate limits on the changes and bytes in one page; an entry's changes are never split. */
#define CHANGES_PAGE_MAX  10000
#define CHANGES_PAGE_SIZE ((size_t)1024 * 1024)
#define CHANGES_WAIT_PAGE 100 /* Changes in a page for a request that has waited. */

struct recent_change {
    raft_index index; /* Index of the entry that made the change. */
    struct dot version;
    enum op op;
    bool is_gone;
    bool is_only_event; /* Only a keyspace notification; change feeds skip it. */
    event_list events;
    struct bytes key;
};

/* The remembered changes of one replica. */
struct changes {
    struct list blocks; /* Owned: struct change_block, the oldest first. */
    raft_index first;   /* All changes of the entries `first` to `last` are remembered. */
    raft_index last;    /* first - 1 if no entry is remembered. */
    raft_index flushed; /* Last entry that removed all keys without listing them; 0 = none. */
    /* From this shard time on, `change_memory.times` has the changes; 0 = it does not get them. */
    hlc_time timed_from;
    uint64_t timed_job; /* The shard's reshard at that time. */
    struct change_source source;
};

/* The memory that the changes of all local replicas share. */
struct change_memory {
    struct list blocks; /* The blocks of all replicas, the oldest first. */
    size_t bytes;
    size_t bytes_max;
    hlc_time *times; /* Owned: the latest shard time of a change, by hash of the key; or NULL. */
    struct notifications *notifications; /* Owned: raised by the entry being applied. */
};

void changes_init(struct changes *changes);
/* Forgets all changes; the next entry has index 1. */
void changes_clear(struct groups *groups, struct changes *changes);
/* Remembers the only change of entry changes->last + 1. */
void changes_add(struct groups *groups,
                 struct changes *changes,
                 const struct recent_change *change);
/* Records the changes of entry `index`. Call it after the state machine has applied the entry, and
 * before it commits its batch. */
void changes_note(struct replica *replica, raft_index index);
/* Returns the number of expired keys that local Raft replicas have removed since the start. */
uint64_t changes_expired_count(const struct groups *groups);
/* The same for fields of hashes. */
uint64_t changes_expired_field_count(const struct groups *groups);
/* Forgets all changes and continues after `applied`, if the state reached that index without
 * applying entries, as by a snapshot. */
void changes_skip_to(struct groups *groups, struct changes *changes, raft_index applied);
struct absent_key {
    struct bytes key;
    raft_index since;
};
/* Whether any of the keys was changed by an applied entry after the key's `since`, or too little is
 * remembered to rule that out. Reorders the keys. */
bool changes_may_have_touched(const struct replica *replica, struct absent_key *keys, size_t count);
/* Returns a shard time after which the key has neither changed nor expired. It is too late for keys
 * whose hashes collide, and for what happened before the first call. */
hlc_time changes_last_time(struct replica *replica, struct bytes key);
/* The page that OP_CHANGES asks for. It borrows from `out_events`, which the caller then owns. */
struct change_page changes_page(const struct changes *changes,
                                const struct request *asked,
                                struct buf *out_events);

#endif
