/* Keeps the pipelined requests of a connection in order; these are the functions that the request
 * path calls. A *lane* is a queue of requests that must stay in order, and a *held* request waits
 * in one (node/router/request/pipeline.h). Every function accepts a request that has no pipeline.
 */
#ifndef Q_NODE_ROUTER_REQUEST_PIPELINE_LANES_H
#define Q_NODE_ROUTER_REQUEST_PIPELINE_LANES_H

#include "db/cross_shard/messages.h"
#include "node/router/request/node_request.h"

/* The lanes of all connections of a node. */
struct pipeline_lanes {
    struct hash_table tails; /* The last request of each lane, by pipeline and lane. */
    struct list ready;       /* Held requests whose turn has come. */
    uint64_t last_pipeline_id;
};

void lanes_init(struct router *router);
void lanes_deinit(struct router *router);
/* Releases the next held request whose turn has come, or returns NULL. The caller must start it
 * before it asks again, because the one behind it may follow it. An ANSWERED one lacks only its
 * value. */
struct node_request *lanes_next_start(struct router *router);
/* Whether requests wait for lanes_next_start or for dispatch. */
bool requests_have_work(const struct router *router);

/* Queues a request that was just submitted. Returns true if the caller should start it now; false
 * if it is held, or was refused. */
bool lanes_enter(struct router *router, struct node_request *request);
/* Removes the request from its lane or the backlog. */
void lanes_leave(struct router *router, struct node_request *request);
/* Call it after a failed attempt, with the request in no state's list. Returns false if the request
 * heads its lane, and the caller may retry; true if it is now held, or was refused. */
bool lanes_take_back(struct router *router, struct node_request *request);
/* The request that this one must follow to its Raft shard, or NULL. Skips reads that are or will be
 * attached to a write. */
const struct node_request *lanes_predecessor(const struct node_request *request);
/* Call it when an attempt of a write will never take effect: the reads that were attached to the
 * write continue on their own. */
void lanes_release_reads(struct router *router, const struct node_request *write);
/* Whether the request may go to the leader on node `to` (NODE_NONE = this node) now. A write would
 * be bound to `term`. */
bool lanes_may_send(const struct node_request *request, node_id to, raft_term term);
/* Call it before a request ends with `outcome`. Returns false if the reply is out of order and must
 * not be given now; the request is then back in its lane. */
bool lanes_accept_reply(struct router *router,
                        struct node_request *request,
                        enum reply_outcome outcome,
                        struct bytes reply);
/* lanes_accept_reply and lanes_leave for a cross-shard transaction, whose reply is never
 * dropped. */
void lanes_end_transaction(struct router *router,
                           struct node_request *request,
                           enum reply_outcome outcome,
                           struct attempt_id attempt);
/* Whether the request's lane orders it with those for other shards. */
bool lanes_span_shards(const struct node_request *request);
/* Returns the held request that would start next if this one and all before it in its lane had
 * ended, or NULL. That request may join their transaction, and keeps its place meanwhile. */
struct node_request *lanes_successor(const struct node_request *request);
/* Holds a request from lanes_successor again, after it has left the transaction. */
void lanes_hold_again(struct router *router, struct node_request *request);
/* When a leaderless round may take effect: log its write, or give the reply of its read. */
enum lane_turn {
    TURN_HAS_COME,
    TURN_WAITS,  /* Until its predecessor is logged on this node, or has ended. */
    TURN_IS_LOST /* The request must be routed again. */
};
enum lane_turn lanes_turn_of(const struct node_request *request);
/* Extends the deadline of a held request if its pipeline makes progress. Returns true if the
 * request got more time. */
bool lanes_extend_deadline(struct router *router, struct node_request *request);

#endif
