/* Serves committed log entries to archivers (docs/internals/log-feed.md).
 *
 * An archiver is a client that copies the Raft logs. Its read names a position in each group's log,
 * and gets a page of the later entries. The node fetches old entries from disk, meanwhile confirms
 * that it still leads its groups, and then builds the page in one turn. Followers also serve the
 * entries that they know to be committed.
 */
#ifndef Q_NODE_CONTROL_BACKUP_LOG_FEED_H
#define Q_NODE_CONTROL_BACKUP_LOG_FEED_H

#include "base/cursor.h"
#include "base/ids.h"
#include "node/parts.h"

#define LOG_READS_MAX 8

/* The caller owns it, and keeps it until `done` or node_log_read_cancel. */
struct log_read {
    /* Called in a later turn. The page is borrowed, and is empty if the node is stopping. */
    void (*done)(struct log_read *read, struct bytes page);
    void *owner;
};

/* Starts a read. `request` is copied (db/archive/log_page.h). Returns
 * Q_OK, or without calling `done` Q_EPROTO, or Q_EBUSY if too many reads are running. */
int node_log_read(struct control *control, struct log_read *read, struct bytes request);
void node_log_read_cancel(struct control *control, const struct log_read *read);

/* Handles a PEER_TERMS message. */
void log_feed_receive(struct control *control, node_id from, struct reader *r);
void log_feed_turn(struct control *control);
uint64_t log_feed_deadline(const struct control *control);
void log_feed_stop(struct control *control);

#endif
