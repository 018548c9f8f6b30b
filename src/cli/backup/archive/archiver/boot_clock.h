/* Tells whether two processes share a monotonic clock. */
#ifndef Q_CLI_BACKUP_ARCHIVE_ARCHIVER_BOOT_CLOCK_H
#define Q_CLI_BACKUP_ARCHIVE_ARCHIVER_BOOT_CLOCK_H

#include <stdint.h>

/* A hash of the machine's boot and of the process's clock offsets; 0 = unknown. */
uint64_t boot_clock_id(void);

#endif
