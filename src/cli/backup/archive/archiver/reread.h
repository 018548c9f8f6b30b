/* Detects damage in an archive by rereading, at a bounded rate, what a restore of the latest time
 * needs: the last full base, the last base of the leaderless keyspaces, and the log after the full
 * base. */
#ifndef Q_CLI_BACKUP_ARCHIVE_ARCHIVER_REREAD_H
#define Q_CLI_BACKUP_ARCHIVE_ARCHIVER_REREAD_H

#include "cli/backup/archive/archive.h"

#include <stdatomic.h>

/* `rate` is in bytes per second. Returns Q_EAGAIN if cancelled. After any other failure,
 * archive_error names the object at fault. *out_replay_ns is the estimated time to replay the log
 * (schedule.h). */
int archive_reread(struct archive *archive,
                   uint64_t rate,
                   const atomic_bool *is_cancelled,
                   uint64_t *out_replay_ns);

#endif
