/* The server's accounts in the memory ledger (base/resources/ledger.h): the write-back cache,
 * RocksDB, the clients' buffers, and the measured rest. */
#ifndef Q_SERVER_MEMORY_MEMORY_HOST_H
#define Q_SERVER_MEMORY_MEMORY_HOST_H

#include "base/os/buf.h"
#include "base/resources/ledger.h"

struct server;

struct memory_host {
    struct memory_ledger ledger;
    uint64_t flush_drain;   /* The ledger's drain_number for which a flush was started, ... */
    uint64_t flush_goal;    /* ... and the count of flushes at which that has ended. */
    uint64_t clients_drain; /* The drain_number for which no slow reader was left. */
    uint64_t flooded_drain; /* For connections_drain. */
    uint64_t polled_tick_ms;
    uint64_t near_until_ms; /* The process was close to its budget a moment before. */
    bool is_short;          /* What the allocator was told last. */
};

/* When the engines are open, before the node starts. */
void memory_host_init(struct server *server);
/* When the node has started. No tick comes until all cells have, and the next one may need the
 * thread that runs the compactions of all. */
void memory_host_started(struct server *server);
/* After the node's turn. May close connections. */
void memory_host_turn(struct server *server);
/* Stops holding compactions back. Call it before freeing the node, which may wait for one. */
void memory_host_stop(struct server *server);
void memory_host_print(const struct server *server, struct buf *out);

#endif
