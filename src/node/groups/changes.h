/* What has changed lately, for those who watch keys: each node remembers, of the shards it has a
 * replica of, which entry of the log changed which keys, and how.
 *
 * DESIGN
 *
 * Watchers ask: they name the entry they have come to and get a page of what changed since
 * (OP_CHANGES), from any replica, because entries have the same numbers on all. So a slow watcher
 * costs nothing but the place it has come to, and one that comes back goes on from there. What is
 * too old is forgotten, the oldest of the whole node first; whoever comes for it is told from where
 * on things are still known.
 *
 * A change is seen in what an entry writes, not in what it asks for: conditions that fail change
 * nothing, and keys whose time has come are gone with an entry, too. Values are not kept.
 *
 * The same records hold the keyspace notifications (db/machine/notify.h), of which an entry may
 * have several for one key.
 *
 * Copies of leaderless shards use the same memory, with numbers of their own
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
/* Changes in one answer, and bytes, about: an entry is never parted. */
#define CHANGES_PAGE_MAX  10000
#define CHANGES_PAGE_SIZE ((size_t)1024 * 1024)
#define CHANGES_WAIT_PAGE 100 /* In the answer to who has waited. */

struct recent_change {
    raft_index index; /* Of its entry. */
    struct dot version;
    enum op op;
    bool is_gone;
    bool is_only_event; /* Change feeds do not show it. */
    event_list events;
    struct bytes key;
};

/* Of one replica. */
struct changes {
    struct list blocks; /* Owned: struct change_block, the oldest first. */
    raft_index first;   /* All changes of the entries from here ... */
    raft_index last;    /* ... to here are remembered; before it: none are. */
    raft_index flushed; /* The last entry that removed all keys, without naming them; 0 = none. */
    struct change_source source;
};

/* Of a node. */
struct change_memory {
    struct list blocks; /* The same, of all replicas, in the order in which they were begun. */
    size_t bytes;
    size_t bytes_max;
    struct notifications *notifications; /* Owned: of the entry being applied. */
};

void changes_init(struct changes *changes);
/* Forgets all; the next entry is the first. */
void changes_clear(struct groups *groups, struct changes *changes);
/* Remembers the only change of entry changes->last + 1. */
void changes_add(struct groups *groups,
                 struct changes *changes,
                 const struct recent_change *change);
/* The machine has just applied the entry, and not committed its batch. */
void changes_note(struct replica *replica, raft_index index);
/* Keys that the Raft replicas here have removed since the start because they had expired. */
uint64_t changes_expired_count(const struct groups *groups);
/* Starts anew behind `applied` if the state got there without entries, as by a snapshot. */
void changes_skip_to(struct groups *groups, struct changes *changes, raft_index applied);
struct absent_key {
    struct bytes key;
    raft_index since;
};
/* Whether an applied entry after its `since` changed one of the keys, or too little is remembered
 * to rule that out. Reorders the keys. */
bool changes_may_have_touched(const struct replica *replica, struct absent_key *keys, size_t count);
/* The page that OP_CHANGES asks for. It borrows from `out_events`, which the caller then owns. */
struct change_page changes_page(const struct changes *changes,
                                const struct request *asked,
                                struct buf *out_events);

#endif
