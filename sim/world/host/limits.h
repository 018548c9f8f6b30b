/* The lasting limits of a simulated machine: the options disk_rate and disk_size.
 *
 * The rate is shared by all writes to files, and delays the syncs of the log. The size holds the
 * files and the engine's state. The node measures it as the server does, and must never fill it.
 */
#ifndef Q_SIM_WORLD_HOST_LIMITS_H
#define Q_SIM_WORLD_HOST_LIMITS_H

#include <stdint.h>

struct host;

struct host_limits {
    uint64_t charged_bytes; /* The value of disk_written_bytes that busy_until_us accounts for. */
    uint64_t busy_until_us;
};

/* Gives a node that has just started the probe of its disk, if the run has a disk_size. */
void host_limits_watch(struct host *host);
/* Queues what was written since the last call, and returns the time until the disk is idle. */
uint64_t host_limits_charge_disk(struct host *host);

#endif
