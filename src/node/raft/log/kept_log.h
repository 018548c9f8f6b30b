/* Keeps the committed entries that an archive lacks when a replica starts a new log: because it has
 * returned to this node, is being rebuilt, or installs a snapshot (docs/internals/log-feed.md).
 *
 * The entries stay where they are in the write-ahead log (store/wal/kept.h). A file says where
 * that is, so that they survive a restart. Only archivers read them.
 */
#ifndef Q_NODE_RAFT_LOG_KEPT_LOG_H
#define Q_NODE_RAFT_LOG_KEPT_LOG_H

#include "core/raft/log.h"
#include "node/parts.h"
#include "store/wal/kept.h"

/* Call it before the group's stream is reset. The entries up to `committed` must be committed, and
 * durable here. Blocks while it writes the file, if an archive lacks any of them. */
void kept_log_add(struct groups *groups, group_id group, raft_index committed);
/* Finds the group's first run that ends at or after `index`. Returns false if there is none. */
bool kept_log_from(const struct groups *groups,
                   group_id group,
                   raft_index index,
                   struct wal_kept_run *out_run);
/* Drops the entries that no archive needs. Returns the retained bytes that the others take. */
uint64_t kept_log_update(struct groups *groups);
/* Call it when the log is open, before replicas start. Fails as archive_holds_load does. */
int kept_log_load(struct groups *groups, char *error, size_t error_size);

#endif
