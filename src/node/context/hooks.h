/* Events that go up: a subsystem reports them here instead of calling the subsystems above it.
 * node.c says who gets each. They are called at once, and may call down again. */
#ifndef Q_NODE_CONTEXT_HOOKS_H
#define Q_NODE_CONTEXT_HOOKS_H

#include "core/raft/raft.h"

struct buf;
struct node;
struct peer;
struct replica;

struct node_hooks {
    /* It is out of the table, and is freed next. */
    void (*peer_removed)(struct node *node, struct peer *peer);
    /* Cluster time has stepped, or is known now. */
    void (*clock_changed)(struct node *node);
    /* Requests that waited for cluster time, or for a shard's time, may go on. */
    void (*time_settled)(struct node *node);
    /* The entry is applied next. True: a read was served before it, into `replies`; call again. */
    bool (*entry_due)(struct replica *replica,
                      raft_index index,
                      const struct raft_entry *entry,
                      struct buf *replies);
    /* The entries [first, last] are on their way to the disk; there may be none. */
    void (*entries_logged)(struct replica *replica, raft_index first, raft_index last);
    /* Its reply starts at `reply_start` in replica_batch_replies; it is not committed yet. */
    void (*entry_applied)(struct replica *replica,
                          raft_index index,
                          raft_term term,
                          size_t reply_start);
    /* The entries that were applied are in the engine. */
    void (*batch_committed)(struct replica *replica);
    /* All that Raft gave to apply is applied. */
    void (*state_advanced)(struct replica *replica);
    /* A follower has answered an append. */
    void (*replica_acknowledged)(struct replica *replica);
    /* The ReadIndex rounds up to `context` are confirmed at `index`. */
    void (*reads_confirmed)(struct replica *replica, uint64_t context, raft_index index);
    /* Its role, term or leader has changed. */
    void (*role_changed)(struct replica *replica);
    /* Its state was found to be wrong, and is quarantined. */
    void (*replica_fenced)(struct replica *replica);
    /* Its state is now that of a snapshot at `index`. */
    void (*snapshot_installed)(struct replica *replica, raft_index index);
    /* The view has a newer map, which is stored. */
    void (*map_changed)(struct node *node);
    /* Questions, not events: node_takes_part, for cluster time; node_ask_receiver, for scripts. */
    bool (*takes_part)(const struct node *node);
    void (*ask_receiver)(const struct node *node, struct bytes message, struct buf *answer);
};

#endif
