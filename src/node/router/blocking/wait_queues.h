/* A leader's queues of waiters (blocked commands): one for each key and kind of wait, first come,
 * first served. The readers of a consumer group share one, with or without CLAIM.
 *
 * When a key has elements, the leader *grants* a waiter an attempt to take them. The grant reserves
 * the elements that the waiter wants until it leaves or registers again, so no more waiters are
 * woken than there are elements. Several grants may be out at once. To keep their attempts in
 * order, a waiter of another node is granted only when the attempts before it have arrived.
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
    uint64_t incarnation; /* Incarnation of the waiters' node; 0 = this node. */
    uint64_t epoch;
    uint64_t sent_count;
    uint64_t received_count;
    uint64_t heard_ms;
    group_id group;
    node_id origin;
    bool has_unchecked_keys; /* Some of the waiters' keys may have moved to another shard. */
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

/* wait_queues.c. The session's replica must lead, and have applied an entry of its term. */
void queues_register(struct wait_session *session, const struct wait_message *message);
void queues_trying(struct wait_session *session, uint64_t waiter);
void queues_leave(struct wait_session *session, uint64_t waiter);
/* Removes all waiters of the session. Needs no replica. */
void queues_leave_all(struct wait_session *session);
/* Sends blocked XREADs the stream entries that queues_capture has copied for them. Call it when
 * keys begin to migrate, because the new shard may remove those entries. */
void queues_send_captured(struct wait_session *session);
/* Removes the waiters whose keys the shard no longer has, and sends them WAIT_MOVED. */
void queues_drop_moved(struct wait_session *session);
/* Call it when a stream may have lost entries. Sends its readers what was captured for them, ahead
 * of the replies to their attempts. */
void queues_entries_removed(struct waits *waits, group_id group, struct bytes key);
/* Marks the key's queues for queues_serve. Returns whether an XREAD waits for the key. */
bool queues_key_changed(struct waits *waits, group_id group, struct bytes key);
void queues_all_changed(struct waits *waits, group_id group);
/* Marks the queues whose timers are due. */
void queues_expire(struct waits *waits, uint64_t now_ms);
/* Call it before entry `index` is applied. Captures (copies) the stream entries that have arrived
 * for blocked readers, in case they are deleted before the readers' attempts. */
void queues_capture(struct router *router,
                    struct replica *replica,
                    raft_index index,
                    const struct raft_entry *next);
/* Grants what the changed queues allow. */
void queues_serve(struct router *router);

#endif
