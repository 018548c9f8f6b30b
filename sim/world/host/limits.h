/* The permanent limits of a simulated machine's disk: the options disk_rate and disk_size.
 *
 * All file writes share the rate, which delays the syncs of the log. The files and the engine's
 * state count against the size. The node measures its usage as the server does, and must never
 * exceed the size.
 */
#ifndef Q_SIM_WORLD_HOST_LIMITS_H
#define Q_SIM_WORLD_HOST_LIMITS_H

#include <stdint.h>

struct host;

struct host_limits {
    uint64_t charged_bytes; /* The value of disk_written_bytes that busy_until_us accounts for. */
    uint64_t busy_until_us;
    uint64_t returned_total; /* Of the node's request_load, at the last check. */
    uint64_t returned_max;   /* So many of those requests may still be in flight. */
};

/* Gives a node that has just started the callbacks to measure its disk, if the run has a
 * disk_size. */
void host_limits_watch(struct host *host);
/* Charges the bytes written since the last call to the disk's rate, and returns the microseconds
 * until the disk is idle. */
uint64_t host_limits_charge_disk(struct host *host);

#endif
