/* Follows a cut of the write-ahead log (wal_is_cut), until no replica depends on the dropped batch.
 *
 * The batch may have held acknowledged records of any group. So every Raft replica starts with a
 * cut log (core/raft/cut_log.h), and every leaderless one fetches the state of its peers
 * (node/leaderless/cut_replicas.h). The log stays cut until the last replica is covered, so a
 * restart doubts them all again.
 */
#ifndef Q_NODE_CONTROL_LIFECYCLE_CUT_LOG_H
#define Q_NODE_CONTROL_LIFECYCLE_CUT_LOG_H

#include "base/ids.h"
#include "node/parts.h"

#include <stddef.h>

/* Call before the first replica starts. */
void cut_log_start(struct control *control);
void cut_log_tick(struct control *control);
uint64_t cut_log_deadline(const struct control *control);

/* Lets the replicas with a cut log vote without the log of node `lost`, which can lose acknowledged
 * writes. That lasts until the process ends. Returns how many of them share a group with it. */
size_t cut_log_waive(struct control *control, node_id lost);

#endif
