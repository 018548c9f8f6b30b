/* Queries on an archive that a restore needs besides its plan: how much log it will read, whether
 * its base backup has expired meanwhile, and which times remain restorable when objects are damaged
 * or missing. */
#ifndef Q_CLI_BACKUP_ARCHIVE_RESTORABLE_H
#define Q_CLI_BACKUP_ARCHIVE_RESTORABLE_H

#include "cli/backup/archive/archive.h"
#include "core/cluster/map.h"

#include <jansson.h>

/* Returns the entries of a base's manifest that hold raw rows: group 0, and the shards of one Raft
 * keyspace or, with KEYSPACE_NONE, of all. The caller owns the array. */
json_t *archive_base_rows(const json_t *manifest, keyspace_id keyspace);
/* Returns an upper bound on the stored bytes of log between the plan's base and its time. */
uint64_t archive_log_size(const struct archive *archive, const struct archive_plan *plan);
/* Returns whether a later span (a period without gaps) follows the plan's span. */
bool archive_span_has_ended(const struct archive *archive, const struct archive_plan *plan);
/* Returns the cluster time before which the plan's span has every acknowledged write. It can be
 * later than plan->complete_ms, which the archiver limits to its own machine's clock. */
uint64_t archive_last_watermark_ms(const struct archive *archive, const struct archive_plan *plan);
/* Reads the catalog again. Returns true if it no longer lists the base in `folder`; *out_first_ms
 * is then the time of its oldest base. */
bool archive_base_has_expired(const struct archive *archive,
                              const char *folder,
                              uint64_t *out_first_ms);

/* These two functions find the nearest restorable time before or after the query's, by reading the
 * rows of `keyspace` and the log that a restore would need. They overwrite the archive's error.
 * Only archive_find_earlier respects `below_base`.
 *
 * They return Q_OK; Q_ENOTFOUND if there is no such time; or Q_EUNAVAILABLE if the store does not
 * answer.
 */
int archive_find_earlier(struct archive *archive,
                         const struct archive_query *query,
                         keyspace_id keyspace,
                         struct archive_plan *out_plan);
int archive_find_later(struct archive *archive,
                       const struct archive_query *query,
                       keyspace_id keyspace,
                       struct archive_plan *out_plan);

#endif
