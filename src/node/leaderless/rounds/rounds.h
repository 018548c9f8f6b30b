/* Coordinates requests for keys of leaderless shards. A *round* is one read or write.
 *
 * There is no leader, so any node with a replica coordinates. It stamps and logs a write, or asks
 * replicas for a key, itself first, until enough have answered for the request's level. The rules
 * are in core/leaderless (write_round.h, read_round.h); this module adds messages, timers and
 * replies. A node without a replica forwards the request to one that has.
 *
 * The client's token comes with the request, and returns updated with the reply
 * (node_request.token).
 */
#ifndef Q_NODE_LEADERLESS_ROUNDS_ROUNDS_H
#define Q_NODE_LEADERLESS_ROUNDS_ROUNDS_H

#include "node/leaderless/shards.h"
#include "node/router/router.h"
#include "node/router/shard_engine.h"

struct rounds;
struct round;

void rounds_init(struct leaderless_shards *shards);
void rounds_deinit(struct leaderless_shards *shards);

/* Takes a request whose group is leaderless; it is in no list but that of deadlines. */
void rounds_take(struct leaderless_shards *shards,
                 struct leaderless_replica *replica,
                 struct node_request *request);
/* The request is over, whatever became of it: its round goes. NULL is fine. */
void round_drop(struct node_request *request);
/* Its deadline has come. */
void round_expire(struct leaderless_shards *shards, struct node_request *request);

/* An own write is in the state. */
void rounds_written(struct leaderless_shards *shards, const struct leaderless_entry *entry);
/* CONFIRMED and ANSWER, from others or from this node. */
void rounds_confirmed(struct leaderless_shards *shards,
                      node_id from,
                      const struct leaderless_message *message);
void rounds_answered(struct leaderless_shards *shards,
                     node_id from,
                     const struct leaderless_message *message);
/* APPLIED: a peer's receipts for writes of this node. */
void rounds_applied(struct leaderless_shards *shards,
                    node_id from,
                    const struct leaderless_message *message);

/* Goes on with those that wait for time, for a map, or for an answer that does not come. */
void rounds_turn(struct leaderless_shards *shards);
uint64_t rounds_deadline(const struct leaderless_shards *shards);
/* The node's replica of the group has gone, sealed like that (replica->life.sealed): others are
 * asked, or the outcome is not known. */
void rounds_leave(struct leaderless_shards *shards, group_id group, uint64_t sealed);
/* Something has changed that many may wait for. */
void rounds_wake(struct leaderless_shards *shards);

/* engine.c */
struct leaderless_ops;
extern const struct leaderless_ops LEADERLESS_OPS;

#endif
