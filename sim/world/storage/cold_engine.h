/* Wraps a node's storage engine to simulate cache misses, and implements the fetcher of node/env.h
 * in simulated time.
 *
 * A node first tries a read without I/O. Some tries miss at one of their first rows, and the node
 * then starts a background fetch. Fetches end after a random time, in any order. The steps of
 * background scans end in the same way. This module also checks that such scans pause while the
 * log's syncs are slow.
 */
#ifndef Q_SIM_WORLD_STORAGE_COLD_ENGINE_H
#define Q_SIM_WORLD_STORAGE_COLD_ENGINE_H

struct host;

/* Call before a process starts. If the run has cold reads, puts the wrapper between host->env and
 * the machine's engine. Frees the wrapper of the previous process. */
void cold_engine_attach(struct host *host);
void cold_engine_free(struct host *host);
/* Handler of EVENT_FETCH: completes one of the pending fetches. */
void cold_engine_fetched(struct host *host);

#endif
