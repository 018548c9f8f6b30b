/* Moves a leaderless request to another replica, or to a weaker level, when an attempt fails
 * (docs/decisions/0153-retries-in-the-engine.md). A caller asks for it with node_request.retry.
 *
 * A read goes to one more replica after each RETRY_HEDGE_MS, and the first answer counts.
 *
 * A write cannot be hedged, because each replica would give it its own timestamp. A read of its
 * key, the *probe*, is hedged instead, and the write goes only to the replica that answers. Then:
 *
 *   the replica           the write
 *   refuses it            had no effect, and goes to a weaker level or another replica
 *   stamps it, but lacks  keeps that timestamp: a read at a weaker level waits for it, and
 *   confirmations         repairs the replicas that the level needs
 *   exits                 is confirmed likewise if a survivor has it, and sent again if no survivor
 *                         has seen the key change
 *   stays silent          ends with OUTCOMEUNKNOWN: the replica's clients may have overwritten it
 *
 * Every attempt is an ordinary request, so replicas of any release serve it.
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
    /* CAUSAL and TRYAGAIN go to the client although another replica might serve the request. */
    bool reports_lag;
};

/* Runs a read of keys of one shard, or a plain SET or DEL of one key. The request takes no place in
 * its pipeline, so the caller must await the reply before it submits another. */
void retry_submit(struct leaderless_shards *shards, struct node_request *request);
void retry_turn(struct leaderless_shards *shards);
uint64_t retry_deadline(const struct leaderless_shards *shards);
/* Answers all requests, because the node stops. */
void retry_stop(struct leaderless_shards *shards);

#endif
