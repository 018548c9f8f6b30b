/* The messages that a replica's recent log entries have published (db/pubsub/logged_messages.h).
 *
 * Nodes with subscribers read them with OP_CHANGES, as they read keyspace notifications. Messages
 * have their own memory limit, so that a flood of plain writes does not disconnect subscribers.
 */
#ifndef Q_NODE_RAFT_APPLY_RECENT_MESSAGES_H
#define Q_NODE_RAFT_APPLY_RECENT_MESSAGES_H

#include "base/list.h"
#include "base/os/buf.h"
#include "core/raft/log.h"

struct replica;

/* Of one replica. */
struct recent_messages {
    struct list records;     /* Owned; the oldest first. */
    hlc_time complete_after; /* It has the records of all entries after this stamp ... */
    hlc_time reached;        /* ... and up to this one. */
    uint64_t published_ms;   /* When it may last have applied a message; 0 = never. */
};

/* Of a node. */
struct message_memory {
    struct list records; /* Of all replicas; the oldest first. */
    size_t bytes;
};

void recent_messages_clear(struct replica *replica);
/* Call it before entries are applied. The state may have changed without any, by a snapshot or
 * before the start, and the records of that change are a gap. */
void recent_messages_follow_state(struct replica *replica);
/* The request flags that a leader adds to a write: REQUEST_STAMP_MESSAGES, or none. */
uint32_t recent_messages_entry_flags(const struct replica *replica);
/* The replica has just applied the entry. */
void recent_messages_note(struct replica *replica,
                          const struct raft_entry *entry,
                          struct bytes reply);
/* Whether a page from that stamp on would show a record or a gap. */
bool recent_messages_have_news(struct replica *replica, hlc_time from);
/* Appends that page as a reply. With `from` 0 it has no records. */
void recent_messages_print(struct replica *replica, hlc_time from, struct buf *reply);

#endif
