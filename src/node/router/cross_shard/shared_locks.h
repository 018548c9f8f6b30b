/* Chooses which keys a transaction locks as shared.
 *
 * What a script writes is known only after it has run, so a node predicts it: a key is shared if
 * the node's recent transactions have only read it. Before the commit (DECIDE) the prediction is
 * checked against the write sets. If it was wrong, those shards are locked exclusively and the
 * request runs again.
 */
#ifndef Q_NODE_ROUTER_CROSS_SHARD_SHARED_LOCKS_H
#define Q_NODE_ROUTER_CROSS_SHARD_SHARED_LOCKS_H

#include "db/cross_shard/workspace.h"

#define KEY_USE_COUNT 4096

/* A node's memory of the keys that were only read, by their hashes. Zeroed = empty. */
struct key_uses {
    struct key_use {
        uint16_t tag;
        int16_t reads; /* Reads since the last write, which sets it below 0. */
    } by_hash[KEY_USE_COUNT];
};

enum shared_locks { SHARES_NOTHING, SHARES_PREDICTED, SHARES_ALL };

/* The shared locks of one transaction. Zeroed at first; the owner frees `keys`. */
struct shared_keys {
    struct buf keys; /* The keys that were predicted to be only read. */
    enum shared_locks mode;
    bool has_mispredicted;
};

/* Call it when an attempt begins with this workspace. */
void shared_locks_begin(struct shared_keys *shared, const struct workspace *workspace);
/* Appends the bitmap of an ACQUIRE: one bit for each key in `keys`, set if the lock is shared. */
void shared_locks_choose(struct shared_keys *shared,
                         const struct key_uses *uses,
                         group_id group,
                         struct bytes keys,
                         struct buf *out);
/* Updates `uses` from a complete run. Returns false if the run writes shared keys; the rows of
 * their shards were then dropped from the workspace. */
bool shared_locks_confirm(struct shared_keys *shared,
                          struct key_uses *uses,
                          struct workspace *workspace);

#endif
