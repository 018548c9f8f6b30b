/* Connects transactions across shards to the node: decides which requests run as transactions,
 * takes them from the router, and implements the interface (host.h) that the coordinator and lock
 * recovery need. */
#ifndef Q_NODE_ROUTER_CROSS_SHARD_ADAPTER_H
#define Q_NODE_ROUTER_CROSS_SHARD_ADAPTER_H

#include "node/router/request/requests.h"

struct cross_shard;

/* The caller owns the result. */
struct cross_shard *cross_shard_new(struct router *router);
/* Ends all transactions. Call it after the node's other requests have ended. */
void cross_shard_stop(struct cross_shard *cross_shard);
void cross_shard_free(struct cross_shard *cross_shard);
void cross_shard_turn(struct cross_shard *cross_shard);
uint64_t cross_shard_deadline(const struct cross_shard *cross_shard);
/* Asserts the invariants of the coordinator and of its commit groups. */
void cross_shard_check(const struct cross_shard *cross_shard);
/* Schedules lock recovery. Call it when a replica that stores locks or decisions has applied
 * entries. */
void cross_shard_watch(struct cross_shard *cross_shard);

/* Whether a request that is being submitted must run as a transaction. */
bool cross_shard_is_needed(const struct router *router, const struct request *request);
/* Whether a request that was already submitted can run as a transaction. */
bool cross_shard_can_take(const struct node_context *ctx, const struct node_request *request);
/* Runs the request as a transaction. The request is in no list but the router's `deadlines`, and
 * keeps its place in its pipeline. */
void cross_shard_take(struct cross_shard *cross_shard, struct node_request *request);
/* Starts a request that its lane has released as a group with those behind it. Returns false,
 * having done nothing, if that would not pay. */
bool cross_shard_lead_group(struct router *router, struct node_request *request);
/* Routes a request of GROUP_SEVERAL. */
void cross_shard_route(struct router *router, struct node_request *request);

#endif
