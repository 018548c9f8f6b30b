/* Tracks the archives (continuous log backups) for which this node keeps its log
 * (docs/internals/log-feed.md).
 *
 * An archiver reports the log positions that it has stored durably to any node, which passes them
 * on. Nodes compare their tables periodically, and the latest report of each archive wins. An
 * outdated report only keeps more log, so this needs no consensus, and the table is stored only
 * occasionally.
 */
#ifndef Q_NODE_RAFT_LOG_ARCHIVE_HOLDS_H
#define Q_NODE_RAFT_LOG_ARCHIVE_HOLDS_H

#include "core/cluster/map.h"
#include "db/archive/log_page.h"
#include "node/parts.h"

/* Limit on the archives that are not retired. */
#define ARCHIVES_MAX 8

struct archive_status {
    struct cluster_name name;
    uint64_t lag_ms;    /* Time since the latest restorable moment, or the first report. */
    uint64_t silent_ms; /* Time since the archive's last report. */
    bool is_held;
};

/* These change only the table: see node_archive_report and node_archive_retire in
 * retention/retention.h. */
int archive_holds_report(struct groups *groups,
                         const struct cluster_name *name,
                         const struct log_report *report);
bool archive_holds_retire(struct groups *groups, const struct cluster_name *name);
/* Gets the status of the archive at index `place`. Returns false past the last archive. */
bool node_archive_status(const struct groups *groups,
                         size_t place,
                         struct archive_status *out_status);

/* The index after which archives need the group's entries, or WAL_INDEX_NONE. */
raft_index archive_holds_index(const struct groups *groups, group_id group);
/* Like archive_holds_index, counting only the archives that have reported within `within_ms`. */
raft_index archive_holds_recent_index(const struct groups *groups,
                                      group_id group,
                                      uint64_t within_ms);

void archive_holds_init(struct groups *groups);
void archive_holds_deinit(struct groups *groups);
/* Loads the table; call it before the log is opened. A damaged file is ignored: the other nodes
 * have the table too. Returns Q_EIO if a read has failed, because starting without the holds could
 * drop log that an archive needs. */
int archive_holds_load(struct groups *groups, char *error, size_t error_size);
/* Writes the error for a file that protects an archive's log and cannot be read. Returns Q_EIO. */
int archive_holds_fail_to_read(const char *path, char *error, size_t error_size);
/* Starts an exchange in which the peer and this node send each other the reports that either
 * lacks. */
void archive_holds_compare(struct groups *groups, node_id peer);
/* Call for a PEER_ARCHIVES that comes before this node is a member. As a member it then asks for
 * the table, and holds its whole log meanwhile. */
void archive_holds_note_missed(struct groups *groups);
/* PEER_ARCHIVES (docs/formats/log-feed.md). Returns whether a hold has changed. */
bool archive_holds_receive(struct groups *groups, node_id from, struct reader *r);
void archive_holds_tick(struct groups *groups);
uint64_t archive_holds_deadline(const struct groups *groups);

#endif
