/* Lists and verifies an archive, for `quorate backup DEST --list` and `--verify`. Neither needs a
 * cluster. */
#ifndef Q_CLI_BACKUP_ARCHIVE_INSPECT_H
#define Q_CLI_BACKUP_ARCHIVE_INSPECT_H

#include "cli/backup/archive/archive.h"
#include "cli/connect/cluster_client.h"

/* Prints the times that can be restored, the gaps, the bases, and each flush and drop. */
enum cli_exit archive_list(const struct cluster_client *client, struct archive *archive);
/* Reads every object, and checks that each base is continued by unbroken logs. */
enum cli_exit archive_verify(const struct cluster_client *client, struct archive *archive);

#endif
