/* Retries a leaderless request at another replica, or at a weaker consistency level, when an
 * attempt fails (docs/decisions/0153). A caller enables this with
 * node_request.retry.
 *
 * Requests are hedged: one more replica is tried after each RETRY_HEDGE_MS, and the first result
 * counts. The attempts of a write are its "copies". All copies carry the same timestamp, the
 * "stamp" (write_copy.h), so the write takes effect at most once. This node proposes the stamp. A
 * replica may replace it only while no other copy can exist.
 *
 * Two kinds of write are preceded by a request without effects, which is hedged too. First, the
 * stamp is queried from a replica if this node cannot issue one, or if it forwards a quorum write,
 * whose order must not depend on clocks. Second, with `deletes_only_existing` the key is read
 * before a DEL. Reading it later would not do: once a copy has been sent, the key may be absent
 * because of that copy.
 *
 * Writes need a cluster that accepts copies (leaderless_copy_window_ms), and are refused in others.
 */
#ifndef Q_NODE_LEADERLESS_ROUNDS_RETRY_H
#define Q_NODE_LEADERLESS_ROUNDS_RETRY_H

#include "db/request.h"
#include "node/parts.h"

#define RETRY_HEDGE_MS 250
/* Time allowed at each level above the weakest. It is added to the node's default timeout. */
#define RETRY_LEVEL_MS 300

struct node_request;

struct retry_policy {
    /* `all` falls back to `quorum`, and that to `one`, down to this level. LEVEL_DEFAULT = none. */
    enum level weakest;
    /* The time after which a replica gives up at the weakest level; 0 = the request's. */
    uint32_t replica_ms;
    uint32_t level_ms;          /* 0 = RETRY_LEVEL_MS. */
    bool deletes_only_existing; /* A DEL that replies 0 has written no tombstone. */
    /* Return CAUSAL and TRYAGAIN errors to the client, even if another replica might serve the
     * request. */
    bool reports_lag;
    /* For a write's copies, as in write_copy.h. Both need cluster version 8. */
    bool reads_key;
    bool spreads;
};

/* Runs a read of keys of one shard, or a plain SET or DEL of one key. The request is not ordered in
 * its connection's pipeline, so the caller must await the reply before it submits another.
 * After a result, request->request.level is the level at which it was served.
 *
 * A caller that itself repeats a write at other nodes first submits it as COPY_QUERY, and then as
 * COPY_ORDERED with the stamp from that reply.
 */
void retry_submit(struct leaderless_shards *shards, struct node_request *request);
void retry_turn(struct leaderless_shards *shards);
uint64_t retry_deadline(const struct leaderless_shards *shards);
/* Answers all open requests when the node stops. */
void retry_stop(struct leaderless_shards *shards);

#endif
