/* A leader's queues of waiters: one for each key and what is wanted of it, first come, first
 * served.
 *
 * A grant *promises* the waiter's demand of the key's supply until the waiter leaves or registers
 * again, so no more waiters are woken than there are elements. Several grants may be out at once.
 * To keep their attempts in order, a waiter of another node is granted only when the attempts
 * before it have arrived.
 */
#ifndef Q_NODE_ROUTER_BLOCKING_WAIT_QUEUES_H
#define Q_NODE_ROUTER_BLOCKING_WAIT_QUEUES_H

#include "node/router/blocking/waits.h"

/* The waiters that one node has registered for one shard. */
struct wait_session {
    struct router *router;
    struct hash_link bucket_link;
    struct list link;
    struct list entries;
    uint64_t incarnation; /* Of its node; 0 = this one. */
    uint64_t epoch;
    uint64_t sent_count;
    uint64_t received_count;
    uint64_t heard_ms;
    group_id group;
    node_id origin;
    bool has_unchecked_keys; /* Some may have gone to another shard. */
};

/* The hash of an id that is unique only together with its node. */
static inline uint64_t wait_hash(node_id origin, uint64_t id)
{
    return id + (uint64_t)61 * origin;
}

/* wait_sessions.c */
/* Fills in the group, epoch and number. Sends nothing to a later process of the session's node,
 * where the same ids mean other waiters. */
void wait_session_send(struct wait_session *session, struct wait_message message);

/* wait_queues.c; the session's replica leads, and has applied an entry of its term. */
void queues_register(struct wait_session *session, const struct wait_message *message);
void queues_trying(struct wait_session *session, uint64_t waiter);
void queues_leave(struct wait_session *session, uint64_t waiter);
/* Needs no replica. */
void queues_leave_all(struct wait_session *session);
/* Call it when keys begin to move: their next shard may remove the entries captured here. */
void queues_send_captured(struct wait_session *session);
/* Sends away the waiters whose keys the shard no longer has. */
void queues_drop_moved(struct wait_session *session);
/* The stream may have lost entries. Sends its readers what was captured for them, ahead of the
 * replies to their attempts. */
void queues_entries_removed(struct waits *waits, group_id group, struct bytes key);
/* Returns whether an XREAD waits for the key. */
bool queues_key_changed(struct waits *waits, group_id group, struct bytes key);
void queues_all_changed(struct waits *waits, group_id group);
/* Before entry `index` is applied: keeps what has arrived for stream readers, in case it is deleted
 * before their attempts. */
void queues_capture(struct router *router,
                    struct replica *replica,
                    raft_index index,
                    const struct raft_entry *next);
/* Grants what the changed queues allow. */
void queues_serve(struct router *router);

#endif
