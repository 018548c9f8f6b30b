/* Notices backups by tools that are too old to copy all of the cluster: those before 0.3.0 leave
 * out the functions, and 0.1.0 also the users. They never report a backup as complete, so they are
 * recognised by their User-Agent when they close a backup snapshot. `quorate doctor` reads the
 * metric. */
#ifndef Q_FRONT_HTTP_ADMIN_OUTDATED_BACKUP_H
#define Q_FRONT_HTTP_ADMIN_OUTDATED_BACKUP_H

#include "base/os/buf.h"

struct http_session;
struct metrics;

/* Answers a request that has closed a backup snapshot, after recording what its tool leaves out. */
void outdated_backup_answer_close(struct http_session *http);
void outdated_backup_print_metrics(struct buf *out, const struct metrics *metrics);

#endif
