/* Connects the server's consumers of memory to the memory ledger (base/resources/ledger.h): the
 * write-back cache, RocksDB, the clients' buffers, and the measured remainder. */
#ifndef Q_SERVER_MEMORY_MEMORY_HOST_H
#define Q_SERVER_MEMORY_MEMORY_HOST_H

#include "base/os/buf.h"
#include "base/resources/ledger.h"

struct server;

struct memory_host {
    struct memory_ledger ledger;
    /* The ledger's `drain_number` (a claim's wait) that last caused a flush. */
    uint64_t flush_drain;
    uint64_t flush_goal;    /* The cache's count of flushes once that flush has ended. */
    uint64_t clients_drain; /* The last `drain_number` that found no slow client left to close. */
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
