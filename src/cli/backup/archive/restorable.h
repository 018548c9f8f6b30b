/* What a restore asks of an archive besides its plan: how much log it will read, whether its base
 * has expired meanwhile, and which times damaged or missing objects leave restorable. */
#ifndef Q_CLI_BACKUP_ARCHIVE_RESTORABLE_H
#define Q_CLI_BACKUP_ARCHIVE_RESTORABLE_H

#include "cli/backup/archive/archive.h"
#include "core/cluster/map.h"

#include <jansson.h>

/* The entries of a base's manifest that hold rows: those of group 0, and of one Raft keyspace or,
 * with KEYSPACE_NONE, of all. The caller owns the array. */
json_t *archive_base_rows(const json_t *manifest, keyspace_id keyspace);
/* An upper bound of the stored bytes of log between the plan's base and its time. */
uint64_t archive_log_size(const struct archive *archive, const struct archive_plan *plan);
/* Whether a later span follows that of the plan. */
bool archive_span_has_ended(const struct archive *archive, const struct archive_plan *plan);
/* Reads the catalog again. True if it no longer has the base in that folder; *out_first_ms is then
 * the time of its oldest base. */
bool archive_base_has_expired(const struct archive *archive,
                              const char *folder,
                              uint64_t *out_first_ms);

/* Both find the time nearest to the query's that can be restored, by reading the rows of `keyspace`
 * and the log that it needs. They replace the archive's error. `below_base` limits only the first.
 * Q_OK; Q_ENOTFOUND: there is none; Q_EUNAVAILABLE: the store does not answer. */
int archive_find_earlier(struct archive *archive,
                         const struct archive_query *query,
                         keyspace_id keyspace,
                         struct archive_plan *out_plan);
int archive_find_later(struct archive *archive,
                       const struct archive_query *query,
                       keyspace_id keyspace,
                       struct archive_plan *out_plan);

#endif
