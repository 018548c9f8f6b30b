/* The cells of one process: each a whole node (server.h) with a thread of its own.
 *
 * The first runs on the calling thread, has the data directory itself and the addresses that were
 * given; the others have subdirectories and join through it. They start together or not at all, and
 * a cell that fails ends them all, which is what the cluster map reckons with. Only a cell that was
 * removed from the cluster ends alone. docs/decisions/0037-a-cell-is-a-node.md.
 */
#ifndef Q_SERVER_PROCESS_H
#define Q_SERVER_PROCESS_H

#include "server/server.h"

struct process;

/* Opens all cells; results as of server_new. The caller owns the process: process_free. */
int process_new(const struct config *config,
                struct process **out_process,
                char *error,
                size_t error_size);
/* Serves until SIGTERM or SIGINT came and all cells have finished. Hooks may be called from the
 * thread of any. */
void process_run(struct process *process, const struct server_hooks *hooks);
void process_free(struct process *process);

#endif
