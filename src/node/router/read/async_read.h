/* Reads that wait for the disk outside the loop (docs/decisions/0081-reads-off-the-loop.md).
 *
 * A read is tried without I/O. If it misses, its reply is dropped, the fetcher of node/env.h brings
 * the block into the engine's cache, and the read runs again on the state of that time. A fetch
 * carries no data back, so it cannot make a read stale. Without a fetcher, reads wait where they
 * are. A large read waits for memory (base/resources/ledger.h) in the same way.
 */
#ifndef Q_NODE_ROUTER_READ_ASYNC_READ_H
#define Q_NODE_ROUTER_READ_ASYNC_READ_H

#include "node/env.h"
#include "node/router/router.h"

struct replica;

struct async_reads {
    struct list jobs;       /* Owned: the fetches under way. */
    struct list for_memory; /* Reads that wait for the ledger, each before those that follow it. */
    size_t size;            /* Their bytes. */
    bool is_trying;
    uint64_t fetches_total;
};

void async_read_init(struct router *router);
/* The fetcher has stopped, and the requests have ended. */
void async_read_deinit(struct router *router);

/* In the following, `request` is a read in no list but `deadlines`, and true means that it now
 * waits for the disk. */

/* Makes a confirmed read wait if the preceding read of its pipeline waits for the disk. */
bool async_read_follows(struct router *router,
                        struct replica *replica,
                        struct node_request *request);
/* Call these around a read of the replica. If the read has to wait, discard its reply and error. */
void async_read_begin_read(struct router *router, const struct node_request *request);
bool async_read_end_read(struct router *router,
                         struct replica *replica,
                         struct node_request *request);
/* After a read that has returned `err`: makes it wait for its claim, or releases that. */
bool async_read_awaits_memory(struct router *router,
                              struct replica *replica,
                              struct node_request *request,
                              int err);
/* Makes a leaderless read wait until the local replica has its key in memory. */
bool async_read_awaits_key(struct router *router, struct node_request *request);

/* After each tick of the ledger. */
void async_read_poll_memory(struct router *router);

/* Starts fetching the keys of the entries [first, last], so that applying them waits less. */
void async_read_warm_entries(struct router *router,
                             struct replica *replica,
                             raft_index first,
                             raft_index last);

/* From the fetcher: it is done with the fetch, which is freed. */
void router_fetched(struct router *router, struct fetch *fetch);
uint64_t node_fetches_total(const struct router *router);

#endif
