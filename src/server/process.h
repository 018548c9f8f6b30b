/* Runs the cells of one process. Each cell is a whole node (server.h) with its own thread
 * (docs/decisions/0037-a-cell-is-a-node.md).
 *
 * The first cell runs on the calling thread, and uses the configured data directory and addresses.
 * The others use subdirectories, and join the cluster through the first. The cells start together
 * or not at all, and a failure of one ends the process, as the cluster map assumes. Only a cell
 * that was removed from the cluster ends alone.
 */
#ifndef Q_SERVER_PROCESS_H
#define Q_SERVER_PROCESS_H

#include "server/server.h"

struct process;

/* Opens all cells. Returns the same errors as server_new. The caller frees the result with
 * process_free. */
int process_new(const struct config *config,
                struct process **out_process,
                char *error,
                size_t error_size);
/* Serves until SIGTERM or SIGINT has arrived and all cells have finished. Any cell's thread may
 * call the hooks. */
void process_run(struct process *process, const struct server_hooks *hooks);
void process_free(struct process *process);

#endif
