/* A node's engine with a cache that misses: the fetcher of node/env.h, in simulated time.
 *
 * Some tries miss at one of their first rows. Fetches end after a while, in any order. So do the
 * slices of bulk scans, which are checked to leave the disk alone while the log's syncs are slow.
 */
#ifndef Q_SIM_WORLD_STORAGE_COLD_ENGINE_H
#define Q_SIM_WORLD_STORAGE_COLD_ENGINE_H

struct host;

/* Before a process starts: puts it between host->env and the machine's engine, if the run has cold
 * reads. What the last process has left is dropped. */
void cold_engine_attach(struct host *host);
void cold_engine_free(struct host *host);
/* EVENT_FETCH. */
void cold_engine_fetched(struct host *host);

#endif
