/* Deletes the log that the committed catalog does not cover, packs small segments, and looks for
 * lost ones.
 *
 * It may run beside the writer, but not while a base is taken, and may be interrupted anywhere. */
#ifndef Q_CLI_BACKUP_ARCHIVE_ARCHIVER_UPKEEP_H
#define Q_CLI_BACKUP_ARCHIVE_ARCHIVER_UPKEEP_H

#include "cli/backup/archive/format/objects.h"

#include <stdatomic.h>

/* All return early once `is_cancelled` is set. */

/* The segments and events before the first base. */
int archive_delete_log(struct archive *archive, const atomic_bool *is_cancelled);
/* Advances catalog.next_pack, also past a folder with a damaged segment (Q_ECORRUPT). If the last
 * full base needs that segment, each call stops at it with Q_EGONE, until there is a later base. */
int archive_pack_segments(struct archive *archive, const atomic_bool *is_cancelled);
/* Q_ENOTFOUND if a segment after the last full base is missing. It reads only listings. */
int archive_check_log(struct archive *archive, const atomic_bool *is_cancelled);

#endif
