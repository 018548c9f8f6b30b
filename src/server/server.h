/* Runs one node on the real system: data directory, storage engines, threads and sockets.
 *
 * The node sees these only through node/env.h. Here its clock is the system's, its log jobs run in
 * the log thread, its messages go through peer links, and its clients come from listeners. All of
 * this runs on one event loop. Each turn steps the node once (node_turn), and then writes its
 * output to peers and clients.
 *
 * If the log or the engine fails, the process exits at once with code 1 and runs no destructor,
 * since any of them might wait for the broken disk. After a full disk, the process instead restarts
 * and waits for space.
 */
#ifndef Q_SERVER_SERVER_H
#define Q_SERVER_SERVER_H

#include "server/config/config.h"

#include <stdatomic.h>

struct exchange;
struct server;

/* The server's position among the cells of its process (process.h). */
struct server_place {
    const struct config *process;    /* Borrowed. */
    struct exchange *exchange;       /* Borrowed; NULL if the process has one cell. */
    size_t cell;                     /* From 0. */
    const uint64_t *nonces;          /* Borrowed: each cell's nonce. Constant once the cells run. */
    atomic_uint *compaction_reasons; /* Borrowed: `process_reasons` of struct rocks_settings. */
    atomic_uint *stopped_cells;      /* For recover_cells_await_stop. */
    struct process_memory *memory;   /* Borrowed. */
};

/* Opens the data directory, replays the log, and listens for peers. The caller owns the result:
 * server_free. On failure `error` says what to do; Q_ELOCKED, Q_EINVAL, Q_EIO, Q_ENOSPC,
 * Q_ECORRUPT, Q_EEXIST. */
int server_new(const struct server_place *place,
               struct server **out_server,
               char *error,
               size_t error_size);
struct server_hooks {
    void *context;
    void (*reload)(void *context); /* SIGHUP. */
    /* Replaces this process with a new one of the same command, after a full disk, damage or a
     * removal. Returns only on failure; the process then ends. */
    void (*start_again)(void *context);
};

/* Before server_run, which may be called by another thread. */
void server_watch_signals(struct server *server, const struct server_hooks *hooks);
/* Serves until SIGTERM or SIGINT has arrived and the requests in progress are finished. */
void server_run(struct server *server);
/* Makes all data durable and frees the server. NULL is fine. */
void server_free(struct server *server);

/* The system's clock, for `monotonic_ms` of an environment. `context` is ignored. */
uint64_t server_monotonic_ms(void *context);

#endif
