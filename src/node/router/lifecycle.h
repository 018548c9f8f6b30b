/* What the node calls to create, drive and stop its router. */
#ifndef Q_NODE_ROUTER_LIFECYCLE_H
#define Q_NODE_ROUTER_LIFECYCLE_H

#include "node/router/request/shard_engine.h"
#include "node/router/router.h"

struct peer;

/* lifecycle.c */
struct router *router_new(struct node_context *ctx, struct links *links, struct groups *groups);
/* Call it after requests_stop, and after the replicas have been freed. */
void router_free(struct router *router);
/* Allocate and free this part's state of a peer. */
void router_peer_added(struct peer *peer);
void router_peer_freed(struct peer *peer);
/* Call it when the peer has restarted or its connection has broken: the outcome of what was
 * forwarded there is unknown. */
void router_peer_lost(struct router *router, node_id peer);
/* Forgets which forwards the peer's earlier process has sent. */
void router_peer_restarted(struct peer *peer);
/* Allocate and free the router's state of a shard, and of a Raft replica. */
void router_route_added(struct route *route);
void router_route_freed(struct route *route);
void router_replica_added(struct replica *replica);
void router_replica_freed(struct replica *replica);
/* Resets the turn's read budget, and starts the requests that pipelines have released. */
void requests_begin_turn(struct router *router);
void router_set_leaderless(struct router *router,
                           const struct leaderless_ops *ops,
                           struct leaderless_shards *leaderless);
/* Answers or reroutes all requests of a replica that is being removed. */
void requests_leave(struct router *router, struct replica *replica);
/* Call it when the group has left the map, by a reshard or with its keyspace, and its replica is
 * gone. Its requests go to their new groups. Returns false while writes wait for their outcome: the
 * route must then stay. */
bool requests_group_gone(struct router *router, group_id group);
/* Asserts the invariants of requests and of transactions. They hold between two turns. */
void requests_check(const struct router *router);

/* request_timeouts.c */
/* Answers everything that is in flight. */
void requests_stop(struct router *router);
/* Refuses all requests with `text`. Only requests that wait for a leader may be in flight. */
void requests_refuse_all(struct router *router, const char *text);
void requests_tick(struct router *router);
uint64_t requests_deadline(const struct router *router);

#endif
