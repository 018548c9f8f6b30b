/* Connects the server's consumers of memory to the memory ledger (base/resources/ledger.h): the
 * write-back cache, RocksDB, the clients' buffers, and the measured remainder. */
#ifndef Q_SERVER_MEMORY_MEMORY_HOST_H
#define Q_SERVER_MEMORY_MEMORY_HOST_H

#include "base/os/buf.h"
#include "base/resources/ledger.h"

struct server;

struct memory_host {
    struct memory_ledger ledger;
    uint64_t flush_drain;   /* The ledger's drain_number for which a flush was started. */
    uint64_t flush_goal;    /* The count of flushes at which that flush has ended. */
    uint64_t clients_drain; /* The drain_number for which no slow reader was left. */
    uint64_t flooded_drain; /* State of connections_drain. */
    uint64_t polled_tick_ms;
    uint64_t near_until_ms; /* Until then the process counts as near its budget. */
    bool is_short;          /* Last value given to allocator_set_short. */
};

/* Call it when the engines are open, before the node starts. */
void memory_host_init(struct server *server);
/* Call it when the node has started. It lifts the limits on compactions, because the ledger does
 * not tick until all cells have started, and the next cell may need the compaction thread that all
 * cells share. */
void memory_host_started(struct server *server);
/* Call it after the node's turn. May close connections. */
void memory_host_turn(struct server *server);
/* Stops holding compactions back. Call it before freeing the node, which may wait for one. */
void memory_host_stop(struct server *server);
void memory_host_print(const struct server *server, struct buf *out);

#endif
