/* Rereads what a restore of the latest time needs, at a bounded rate: the last full base, the last
 * leaderless one, and the log after the full one. */
#ifndef Q_CLI_BACKUP_ARCHIVE_ARCHIVER_REREAD_H
#define Q_CLI_BACKUP_ARCHIVE_ARCHIVER_REREAD_H

#include "cli/backup/archive/archive.h"

#include <stdatomic.h>

/* `rate` is in bytes a second. Q_EAGAIN: it was cancelled. After another failure, archive_error
 * names the object. *out_replay_ns is the cost of the log (schedule.h). */
int archive_reread(struct archive *archive,
                   uint64_t rate,
                   const atomic_bool *is_cancelled,
                   uint64_t *out_replay_ns);

#endif
