/* Hinted handoff: a coordinator that is not a replica keeps a write for the replicas that lack it.
 *
 * DESIGN
 *
 * A replica keeps what its peers lack in its own log. A node without a replica forwards the write
 * and would keep nothing, so if the replica that took the write dies, the others cannot get it.
 * With node_options.hint_bytes_max the replica returns a hint with its reply, and the coordinator
 * logs the hint before it answers the client.
 *
 *   client -> coordinator -- FORWARD --> replica
 *             coordinator <- reply, hint -+
 *   client <- (hint is durable)
 *             coordinator -- HINTS --> target: logs them like a read repair
 *             coordinator <- HINTS_ACK -+      (durable there)
 *
 * A delivered write keeps its original id and timestamp, so it loses against any newer write. It
 * does not advance the target's version vector. docs/decisions/0050 has the safety argument.
 */
#ifndef Q_NODE_LEADERLESS_HINTS_HINTS_H
#define Q_NODE_LEADERLESS_HINTS_HINTS_H

#include "node/leaderless/hints/hint_store.h"
#include "node/leaderless/shards.h"

struct round;

/* Value of leaderless_return.number for the log entry that ends a batch of hints.
 * leaderless_return.request is then the batch's id. */
#define LEADERLESS_RETURN_HINTS UINT32_MAX

struct hints {
    struct hint_store store;
    struct list replies; /* Forwarded replies that wait for their hint to be durable. */
    uint64_t look_at_ms; /* No queue is due before this time. */
    uint64_t delivered_total;
    uint64_t dropped_total; /* Hints not stored for lack of room, or whose target left the shard. */
};

/* ---- hints.c: the coordinator ---- */

/* The caller owns the result. */
struct hints *hints_new(void);
void hints_free(struct hints *hints);
/* Returns the store, for log replay and log compaction. */
struct hint_store *hints_store(struct leaderless_shards *shards);
uint64_t hints_dropped(const struct leaderless_shards *shards);
/* Stores the hint of a FORWARD_HINTED reply to the forwarded request `id`. Passes the rest of the
 * reply to forward_reply_receive once the hint is durable. */
void hints_take_reply(struct leaderless_shards *shards,
                      node_id from,
                      uint64_t id,
                      struct bytes reply);
/* Delivers the held replies whose hints have become durable. */
void hints_log_done(struct leaderless_shards *shards);
/* Makes the hints for a newly connected peer due at once. */
void hints_on_peer_connected(struct leaderless_shards *shards, node_id peer);
/* Handles PEER_HINTS_ACK. */
void hints_acknowledged(struct leaderless_shards *shards, node_id from, struct reader *r);
/* Sends the batches that are due, and drops the hints of targets that have left. */
void hints_turn(struct leaderless_shards *shards);
uint64_t hints_deadline(const struct leaderless_shards *shards);

/* ---- hint_replica.c: the replicas ---- */

/* Adds a hint to the reply to a completed write, if it was forwarded and a replica lacks it. */
void hints_offer(const struct round *round);
/* Handles PEER_HINTS. `map_version` is the sender's version of the cluster map. */
void hints_receive(struct leaderless_shards *shards,
                   node_id from,
                   uint64_t map_version,
                   struct reader *r);
/* Tells the coordinator that the batch is durable here. */
void hints_acknowledge(struct leaderless_replica *replica, node_id to, uint64_t batch_id);

#endif
