/* The events that Raft shards report to the higher parts of a node. node/events.c says
 * who gets each event. Handlers run synchronously, and may call the shard. */
#ifndef Q_NODE_GROUPS_EVENTS_H
#define Q_NODE_GROUPS_EVENTS_H

#include "core/raft/raft.h"

struct buf;
struct replica;
struct route;

struct groups_events {
    /* Higher parts allocate and free their state of a group and of a replica. */
    void (*route_added)(struct route *route);
    void (*route_freed)(struct route *route);
    void (*replica_added)(struct replica *replica);
    void (*replica_freed)(struct replica *replica);

    void *owner; /* The first argument of the handlers below. */
    /* Requests that waited for a shard's time may continue. */
    void (*time_settled)(void *owner);
    /* Writes that waited for evictions may try again (raft/eviction/write_gate.h). */
    void (*room_made)(void *owner, struct route *route);
    /* Called before the entry is applied. The handler can postpone the entry by setting the
     * replica's `awaits_scan`. It may also serve a read that must precede the entry: it then
     * appends the reply to `replies`, returns true, and must be called again. */
    bool (*entry_due)(void *owner,
                      struct replica *replica,
                      raft_index index,
                      const struct raft_entry *entry,
                      struct buf *replies);
    /* The entries [first, last], possibly none, have been appended to the log but are not yet
     * synced. */
    void (*entries_logged)(void *owner, struct replica *replica, raft_index first, raft_index last);
    /* The entry is not finished, and will be due again (db/machine/memory/long_entry.h). */
    void (*entry_suspended)(void *owner, struct replica *replica, raft_index index);
    /* The entry's reply starts at `reply_start` in replica_batch_replies. Its batch is not yet in
     * the engine. */
    void (*entry_applied)(
        void *owner, struct replica *replica, raft_index index, raft_term term, size_t reply_start);
    /* The entries that were applied are in the engine. */
    void (*batch_committed)(void *owner, struct replica *replica);
    /* A call of replica_apply has applied entries. */
    void (*state_advanced)(void *owner, struct replica *replica);
    /* A follower has answered an append. */
    void (*replica_acknowledged)(void *owner, struct replica *replica);
    /* The ReadIndex rounds up to `context` are confirmed at `index`. */
    void (*reads_confirmed)(void *owner,
                            struct replica *replica,
                            uint64_t context,
                            raft_index index);
    /* The replica's role, term or leader has changed. */
    void (*role_changed)(void *owner, struct replica *replica);
    /* The replica's state was found to be wrong, and is quarantined. */
    void (*replica_fenced)(void *owner, struct replica *replica);
    /* The replica's state is now that of a snapshot at `index`. */
    void (*snapshot_installed)(void *owner, struct replica *replica, raft_index index);
};

/* For tests: see apply_observe. */
typedef void (*observe_entry_fn)(void *context,
                                 const struct replica *replica,
                                 raft_index index,
                                 struct bytes reply);

#endif
