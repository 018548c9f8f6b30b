/* Lets reads wait for the disk outside the event loop (docs/decisions/0181).
 *
 * A read is tried without I/O. If it misses the cache, its reply is dropped, the fetcher of
 * node/env.h brings the block into the engine's cache, and the read runs again on the state of that
 * time. A fetch carries no data back, so it cannot make a read stale. Without a fetcher, reads
 * block the loop. A large read waits for memory (base/resources/ledger.h) in the same way.
 */
#ifndef Q_NODE_ROUTER_READ_ASYNC_READ_H
#define Q_NODE_ROUTER_READ_ASYNC_READ_H

#include "node/env.h"
#include "node/router/request/node_request.h"

struct replica;

struct async_reads {
    struct list jobs; /* Owned: the fetches under way. */
    /* Reads that wait for memory. The reads of one pipeline are kept in their order. */
    struct list for_memory;
    size_t size; /* Bytes of `jobs`. */
    bool is_trying;
    uint64_t fetches_total;
};

void async_read_init(struct router *router);
/* The fetcher must have stopped, and the requests must have ended. */
void async_read_deinit(struct router *router);

/* In the following functions, `request` is a read that is in no list but the router's `deadlines`,
 * and true means that it now waits. */

/* Makes a confirmed read wait if the preceding read of its pipeline waits for the disk. */
bool async_read_follows(struct router *router,
                        struct replica *replica,
                        struct node_request *request);
/* Call these around a read of the replica. If the read has to wait, discard its reply and error. */
void async_read_begin_read(struct router *router, const struct node_request *request);
bool async_read_end_read(struct router *router,
                         struct replica *replica,
                         struct node_request *request);
/* Takes the place of async_read_end_read for a test that does not wait. Returns whether it has
 * missed the cache, which voids its result. */
bool async_read_end_test(struct router *router);
/* Call it after a read has returned `err`: makes the read wait if it lacks memory, and otherwise
 * releases its memory claim. */
bool async_read_awaits_memory(struct router *router,
                              struct replica *replica,
                              struct node_request *request,
                              int err);
/* Makes a leaderless read wait until the local replica has its key in memory. */
bool async_read_awaits_key(struct router *router, struct node_request *request);

/* Resumes the reads that got memory. Call it after each tick of the ledger. */
void async_read_poll_memory(struct router *router);

/* Starts fetching the keys of the entries [first, last], so that applying them waits less. */
void async_read_warm_entries(struct router *router,
                             struct replica *replica,
                             raft_index first,
                             raft_index last);

/* Called by the fetcher when it is done with the fetch. Frees the fetch. */
void router_fetched(struct router *router, struct fetch *fetch);
uint64_t node_fetches_total(const struct router *router);

#endif
