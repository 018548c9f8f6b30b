/* Simulates a node's reads of the log that it retains for lagging replicas, and checks its disk
 * usage. */
#ifndef Q_SIM_WORLD_HOST_RETAINED_LOG_H
#define Q_SIM_WORLD_HOST_RETAINED_LOG_H

struct footprint;
struct host;
struct wal_scan;

/* Implements env.log_read_start. The read runs at a later EVENT_LOG_READ, so the log may change
 * meanwhile. */
void host_history_start_read(void *context, struct wal_scan *scan);
void host_history_read(struct host *host);
/* Checks the size of the node's files, not counting the retained log, and traces the group that
 * keeps the oldest part of the log from being deleted. */
void host_history_sample(const struct host *host, const struct footprint *footprint);

#endif
