/* The log that a simulated node retains for lagging replicas, and its reads of that log. */
#ifndef Q_SIM_WORLD_HOST_RETAINED_LOG_H
#define Q_SIM_WORLD_HOST_RETAINED_LOG_H

struct footprint;
struct host;
struct wal_scan;

/* env.log_read_start. The read runs at a later EVENT_LOG_READ, so the log may change meanwhile. */
void host_history_start_read(void *context, struct wal_scan *scan);
void host_history_read(struct host *host);
/* Checks the size of the files besides the retained log, and traces what keeps them large. */
void host_history_sample(const struct host *host, const struct footprint *footprint);

#endif
