/* Moves a leaderless request to another replica, or to a weaker level, when an attempt fails
 * (docs/decisions/0153-retries-in-the-engine.md). A caller asks for it with node_request.retry.
 *
 * A request goes to one more replica after each RETRY_HEDGE_MS, and the first result counts. All
 * copies of a write carry one stamp (write_copy.h), so it takes effect at most once. This node
 * proposes the stamp. A replica may replace it only while no other copy can exist.
 *
 * Some writes first hedge a request that has no effect:
 *
 *   a query for the stamp  if this node has none to give, or forwards a write that needs a quorum,
 *                          whose order must not depend on clocks
 *   a read of the key      for `deletes_only_existing`: once a copy is sent, "absent" could no
 *                          longer mean that nothing was done
 *
 * Before cluster version 5 there are no copies. A write goes only to the replica that answers a
 * read of its key, and reaches a weaker level by read repair. It is repeated only if refused, or if
 * that replica's process has exited and the key is unchanged at all running replicas.
 */
#ifndef Q_NODE_LEADERLESS_ROUNDS_RETRY_H
#define Q_NODE_LEADERLESS_ROUNDS_RETRY_H

#include "db/request.h"
#include "node/parts.h"

#define RETRY_HEDGE_MS 250
/* The time for each level above the weakest. It is added to the node's default timeout. */
#define RETRY_LEVEL_MS 300

struct node_request;

struct retry_policy {
    /* `all` falls back to `quorum`, and that to `one`, down to this level. LEVEL_DEFAULT = none. */
    enum level weakest;
    /* The time after which a replica gives up at the weakest level; 0 = the request's. */
    uint32_t replica_ms;
    uint32_t level_ms;          /* 0 = RETRY_LEVEL_MS. */
    bool deletes_only_existing; /* A DEL that replies 0 has written no tombstone. */
    /* CAUSAL and TRYAGAIN go to the client although another replica might serve the request. */
    bool reports_lag;
};

/* Runs a read of keys of one shard, or a plain SET or DEL of one key. The request takes no place in
 * its pipeline, so the caller must await the reply before it submits another.
 * A caller that repeats a write at other nodes passes a COPY_QUERY, and then COPY_ORDERED with the
 * stamp from its reply. Before cluster version 5 that reply is nil. */
void retry_submit(struct leaderless_shards *shards, struct node_request *request);
void retry_turn(struct leaderless_shards *shards);
uint64_t retry_deadline(const struct leaderless_shards *shards);
/* Answers all requests, because the node stops. */
void retry_stop(struct leaderless_shards *shards);

#endif
