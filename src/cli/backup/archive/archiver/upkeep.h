/* Maintains an archive's stored log: deletes what the committed catalog does not cover, packs small
 * segments into larger objects, and looks for lost segments.
 *
 * These functions may run beside the archive's writer, but not while a base backup is taken, and
 * may be interrupted at any point.
 */
#ifndef Q_CLI_BACKUP_ARCHIVE_ARCHIVER_UPKEEP_H
#define Q_CLI_BACKUP_ARCHIVE_ARCHIVER_UPKEEP_H

#include "cli/backup/archive/format/objects.h"

#include <stdatomic.h>

/* All functions return early once `is_cancelled` is set. */

/* Deletes the segments and event pages before the first base. */
int archive_delete_log(struct archive *archive, const atomic_bool *is_cancelled);
/* Packs each complete folder of segments, and advances catalog.next_pack, even past a folder with a
 * damaged segment (Q_ECORRUPT). If the last full base needs that segment, each call stops at it
 * with Q_EGONE, until there is a later base. */
int archive_pack_segments(struct archive *archive, const atomic_bool *is_cancelled);
/* Returns Q_ENOTFOUND if a segment after the last full base is missing. Reads only listings. */
int archive_check_log(struct archive *archive, const atomic_bool *is_cancelled);

#endif
