/* Coordinates requests for keys of leaderless shards. A *round* is one read or write.
 *
 * There is no leader, so any node with a replica coordinates. It timestamps and logs a write, or
 * asks replicas for a key, itself first, until enough have answered for the request's consistency
 * level. The rules are in core/leaderless (write_round.h, read_round.h); this module adds messages,
 * timers and replies. A node without a replica forwards the request to a node that has one.
 *
 * The client's causal token, which lists the writes it has seen, comes with the request and returns
 * updated with the reply (node_request.token).
 */
#ifndef Q_NODE_LEADERLESS_ROUNDS_ROUNDS_H
#define Q_NODE_LEADERLESS_ROUNDS_ROUNDS_H

#include "node/leaderless/shards.h"
#include "node/router/request/shard_engine.h"
#include "node/router/router.h"

struct rounds;
struct round;

void rounds_init(struct leaderless_shards *shards);
void rounds_deinit(struct leaderless_shards *shards);

/* Takes a request for a leaderless shard. The request must be in no list except the list of
 * deadlines. */
void rounds_take(struct leaderless_shards *shards,
                 struct leaderless_replica *replica,
                 struct node_request *request);
/* Frees the request's round, if it has one. Called however the request ends. */
void round_drop(struct node_request *request);
/* Called when the request's deadline has passed. */
void round_expire(struct leaderless_shards *shards, struct node_request *request);

/* Called when a write coordinated by this node has been applied locally. */
void rounds_written(struct leaderless_shards *shards, const struct leaderless_entry *entry);
/* Handle CONFIRMED and ANSWER messages, from peers or from this node. */
void rounds_confirmed(struct leaderless_shards *shards,
                      node_id from,
                      const struct leaderless_message *message);
void rounds_answered(struct leaderless_shards *shards,
                     node_id from,
                     const struct leaderless_message *message);
/* Handles a VERDICTS message: a peer's answers to the digests of this node's reads. */
void rounds_take_verdicts(struct leaderless_shards *shards,
                          node_id from,
                          const struct leaderless_message *message);
/* Handles an APPLIED message: a peer's confirmations of this node's writes. */
void rounds_applied(struct leaderless_shards *shards,
                    node_id from,
                    const struct leaderless_message *message);

/* Advances the rounds that wait for a time, a newer map, or an overdue answer. */
void rounds_turn(struct leaderless_shards *shards);
uint64_t rounds_deadline(const struct leaderless_shards *shards);
/* Called when the local replica of `group` is freed. Its rounds are routed to other replicas. A
 * write that is already logged cannot be, and ends with an unknown outcome, unless a reshard has
 * copied it to the new shards. `sealed`, the replica's life.sealed, identifies that reshard's stop
 * of writes. */
void rounds_leave(struct leaderless_shards *shards, group_id group, uint64_t sealed);
/* Makes the next turn re-examine all rounds, after a change that many may be waiting for. */
void rounds_wake(struct leaderless_shards *shards);

/* Defined in engine.c. */
struct leaderless_ops;
extern const struct leaderless_ops LEADERLESS_OPS;

#endif
