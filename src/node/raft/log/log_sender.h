/* Sends lagging followers the entries that their leader has only on disk (store/wal/history.h).
 *
 * One read runs at a time, away from the event loop. It serves one peer, in all of its shards whose
 * next entries are in the oldest segment that it needs, so a peer costs about one pass over the log
 * however many shards it lags in. Peers take turns. The bytes read for a peer and not yet
 * acknowledged are limited to one replication window, over all its shards.
 */
#ifndef Q_NODE_RAFT_LOG_LOG_SENDER_H
#define Q_NODE_RAFT_LOG_LOG_SENDER_H

#include "core/raft/message.h"
#include "node/parts.h"

struct replica;
struct wal_scan;

void log_sender_init(struct groups *groups);
/* No read may be running. */
void log_sender_deinit(struct groups *groups);
/* Forgets a replica that is being removed. */
void log_sender_leave(const struct replica *replica);

/* Whether the replica's followers can be served from disk at all. */
bool log_sender_serves(const struct replica *replica);
/* Tells Raft how far back the log on disk reaches. Call it before the log in memory is
 * truncated. */
void log_sender_refresh(struct replica *replica);
/* A follower's rejection of an append has a hint: the index at which the leader should try next.
 * Returns that index, lowered past whole terms that cannot match. This searches the log on disk, as
 * Raft itself does for the log in memory. */
raft_index log_sender_hint(const struct replica *replica, const struct raft_message *rejection);
/* Sends what has been read for the replica's followers. Call it after Raft's effects. */
void log_sender_send(struct replica *replica);
/* Starts the next read, if one is needed. Call it at the end of a turn. */
void log_sender_turn(struct groups *groups);
/* Reports the end of the read that env.log_read_start began. `result` is that of wal_scan_run. */
void log_sender_read_done(struct groups *groups, int result);
/* Archivers borrow the node's one log reader, taking turns with followers. The cursors of `scan`
 * must have been positioned in the current turn. */
typedef void log_scan_done_fn(void *context, int result);
bool log_sender_may_lend_reader(const struct groups *groups);
void log_sender_lend_reader(struct groups *groups,
                            struct wal_scan *scan,
                            log_scan_done_fn *done,
                            void *context);
/* The size of all entries that this process has sent from disk. */
uint64_t log_sender_sent_bytes(const struct groups *groups);
/* When a follower that still lags was last sent entries from disk; 0 = never. */
uint64_t log_sender_sent_at_ms(const struct replica *replica, node_id to);

#endif
