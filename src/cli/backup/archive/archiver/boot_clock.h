/* Identifies the monotonic clock, so that two processes can tell whether their readings are
 * comparable. */
#ifndef Q_CLI_BACKUP_ARCHIVE_ARCHIVER_BOOT_CLOCK_H
#define Q_CLI_BACKUP_ARCHIVE_ARCHIVER_BOOT_CLOCK_H

#include <stdint.h>

/* Returns a hash of the machine's boot id and of the process's clock offsets, or 0 if the boot id
 * is unknown. */
uint64_t boot_clock_id(void);

#endif
