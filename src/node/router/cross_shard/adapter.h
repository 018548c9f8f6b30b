/* Connects transactions across shards to the node: it takes requests from the router, and is the
 * host (host.h) of the coordinator and of recovery. */
#ifndef Q_NODE_ROUTER_CROSS_SHARD_ADAPTER_H
#define Q_NODE_ROUTER_CROSS_SHARD_ADAPTER_H

#include "node/router/request/requests.h"

/* As the group of a request: it is to run as a transaction, once its pipeline lets it. */
#define GROUP_SEVERAL ((group_id)UINT32_MAX)

struct cross_shard;
struct reply_redirect;
struct takeover_gate;

/* The caller owns the result. */
struct cross_shard *cross_shard_new(struct router *router);
/* Ends its transactions, after the node's other requests have ended. */
void cross_shard_stop(struct cross_shard *cross_shard);
void cross_shard_free(struct cross_shard *cross_shard);
void cross_shard_turn(struct cross_shard *cross_shard);
uint64_t cross_shard_deadline(const struct cross_shard *cross_shard);
/* Asserts the invariants of the coordinator and of its groups. */
void cross_shard_check(const struct cross_shard *cross_shard);
/* A replica that has rows of transactions has applied entries. */
void cross_shard_watch(struct cross_shard *cross_shard);

/* Whether a request that is being submitted must run as a transaction. */
bool cross_shard_is_needed(const struct router *router, const struct request *request);
/* Whether one shard alone would give it a wrong answer, and it cannot be split: it has a SORT with
 * patterns, or a command on all keys inside MULTI. */
bool cross_shard_is_only_way(const struct node_context *ctx, const struct request *request);
/* Whether a request that was turned away for this reason is to run as one. Sets *out_gate if a gate
 * has admitted it. */
bool cross_shard_takes_over(struct cross_shard *cross_shard,
                            const struct node_request *request,
                            const struct reply_redirect *elsewhere,
                            struct takeover_gate **out_gate);
/* Whether one that was submitted can. */
bool cross_shard_can_take(const struct node_context *ctx, const struct node_request *request);
/* Runs it. It is in no list but `deadlines`, and keeps its place in its pipeline. `gate` is the one
 * that has admitted it, or NULL. */
void cross_shard_take(struct cross_shard *cross_shard,
                      struct node_request *request,
                      struct takeover_gate *gate);
/* Routes a request of GROUP_SEVERAL. Before cluster version 3 it is split or refused. */
void cross_shard_route(struct router *router,
                       struct node_request *request,
                       struct takeover_gate *gate);
/* Ends a TRANSACTING request without a reply. */
void cross_shard_cancel(struct cross_shard *cross_shard, struct node_request *request);

#endif
