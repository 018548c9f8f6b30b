/* Rounds: requests about keys of leaderless shards, from the node that was asked to their answer.
 *
 * A node that has a copy of the shard coordinates: it stamps and logs a write, or asks replicas for
 * what they have, itself first, until as many have answered as the request's level wants. What that
 * means is in core/leaderless (write_round, read_round); here are the messages, the records and the
 * words. A node without a copy sends the request on to one that has one, as to a leader.
 *
 * The client's token comes with the request, and what it depends on from now on goes back with the
 * answer (struct node_request: token).
 */
#ifndef Q_NODE_LEADERLESS_ROUNDS_ROUNDS_H
#define Q_NODE_LEADERLESS_ROUNDS_ROUNDS_H

#include "node/leaderless/copies.h"
#include "node/router/router.h"
#include "node/router/shard_engine.h"

struct rounds;
struct round;

void rounds_init(struct copies *copies);
void rounds_deinit(struct copies *copies);

/* Takes a request whose group is leaderless; it is in no list but that of deadlines. */
void rounds_take(struct copies *copies, struct copy *copy, struct node_request *request);
/* The request is over, whatever became of it: its round goes. NULL is fine. */
void round_drop(struct node_request *request);
/* Its deadline has come. */
void round_expire(struct copies *copies, struct node_request *request);

/* An own write is in the state. */
void rounds_written(struct copies *copies, const struct copy_entry *entry);
/* CONFIRMED and ANSWER, from others or from this node. */
void rounds_confirmed(struct copies *copies,
                      node_id from,
                      const struct leaderless_message *message);
void rounds_answered(struct copies *copies, node_id from, const struct leaderless_message *message);
/* APPLIED: a peer's receipts for writes of this node. */
void rounds_applied(struct copies *copies, node_id from, const struct leaderless_message *message);

/* Goes on with those that wait for time, for a map, or for an answer that does not come. */
void rounds_turn(struct copies *copies);
uint64_t rounds_deadline(const struct copies *copies);
/* The node's copy of the group has gone, sealed like that (copy->sealed): others are asked, or the
 * outcome is not known. */
void rounds_leave(struct copies *copies, group_id group, uint64_t sealed);
/* Something has changed that many may wait for. */
void rounds_hurry(struct copies *copies);

/* engine.c */
struct leaderless_ops;
extern const struct leaderless_ops LEADERLESS_OPS;

#endif
