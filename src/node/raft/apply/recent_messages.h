/* Remembers the pub/sub messages that a replica's recent log entries have published
 * (db/pubsub/logged_messages.h).
 *
 * Nodes with subscribers read them with OP_CHANGES, as they read keyspace notifications. Messages
 * have their own memory limit, so that a flood of plain writes does not disconnect subscribers. A
 * *stamp* is an entry's HLC timestamp.
 */
#ifndef Q_NODE_RAFT_APPLY_RECENT_MESSAGES_H
#define Q_NODE_RAFT_APPLY_RECENT_MESSAGES_H

#include "base/list.h"
#include "base/os/buf.h"
#include "core/raft/log.h"
#include "node/groups/replica_parts.h"

struct replica;

void recent_messages_clear(struct replica *replica);
/* Call it before entries are applied. If the state has advanced without applying entries, by a
 * snapshot or before the start, the skipped range becomes a gap in the records. */
void recent_messages_follow_state(struct replica *replica);
/* The request flags that a leader adds to a write: REQUEST_STAMP_MESSAGES, or none. */
uint32_t recent_messages_entry_flags(const struct replica *replica);
/* Records the messages of an entry that the replica has just applied. */
void recent_messages_note(struct replica *replica,
                          const struct raft_entry *entry,
                          struct bytes reply);
/* Whether a page that begins at stamp `from` would show a record or a gap. */
bool recent_messages_have_news(struct replica *replica, hlc_time from);
/* Appends the page that begins at stamp `from` as a reply. With `from` 0 it has no records. */
void recent_messages_print(struct replica *replica, hlc_time from, struct buf *reply);

#endif
