/* Gives a resumed log tracker the last entries of the archive, so that it can detect whether the
 * cluster's log has forked from the archived one. */
#ifndef Q_CLI_BACKUP_ARCHIVE_ARCHIVER_TRACKER_RESUME_H
#define Q_CLI_BACKUP_ARCHIVE_ARCHIVER_TRACKER_RESUME_H

#include "cli/backup/archive/archive.h"
#include "db/archive/log_tracker.h"

/* Reads the last segments. If they cannot be read, the tracker compares only terms. */
void archive_resume_tracker(struct archive *archive, struct log_tracker *tracker);

#endif
