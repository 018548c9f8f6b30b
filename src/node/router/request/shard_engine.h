/* The interface that the router needs from a replication engine.
 *
 * raft_engine.c implements it for Raft shards, and leaderless/rounds/engine.c for leaderless ones.
 * An engine gets a request that is in no list but the router's `deadlines`, and ends it with
 * request_finish or request_refuse, now or later.
 */
#ifndef Q_NODE_ROUTER_REQUEST_SHARD_ENGINE_H
#define Q_NODE_ROUTER_REQUEST_SHARD_ENGINE_H

#include "node/router/request/requests.h"

enum local_replica {
    LOCAL_REPLICA_NONE,
    LOCAL_REPLICA_FILLING, /* The replica may lack keys, and must not answer by itself. */
    LOCAL_REPLICA_WHOLE
};

struct shard_engine {
    /* Serves the request here, forwards it to a node that can, or parks it until one is known. */
    void (*take)(void *state, struct route *route, struct node_request *request);
    /* Takes the first attempt of a `local` read, or returns false to leave it to `take`. */
    bool (*try_local_read)(void *state, struct route *route, struct node_request *request);
    enum local_replica (*local_replica)(const struct route *route);
    /* Answers OP_INSPECT from the local replica, which is whole. */
    void (*inspect)(void *state, struct route *route, struct node_request *request);
};

/* The leaderless engine's operations. The router calls them through this table, because that engine
 * is a higher part of the node. */
struct leaderless_ops {
    struct shard_engine engine; /* Its `state` argument is the struct leaderless_shards. */
    /* Takes an unsubmitted request that has a retry policy. */
    void (*submit_with_retry)(struct leaderless_shards *leaderless, struct node_request *request);
    /* Called when a request with a quorum round reaches its deadline. */
    void (*expire)(struct leaderless_shards *leaderless, struct node_request *request);
    /* Frees the quorum round of a request that ends. */
    void (*drop)(struct node_request *request);
    /* Stores the hint in a FORWARD_HINTED reply, then passes the rest to forward_reply_receive. */
    void (*take_hinted_reply)(struct leaderless_shards *leaderless,
                              node_id from,
                              uint64_t id,
                              struct bytes reply);
    /* Returns the time up to which every replica has all writes. */
    hlc_time (*stable_time)(const struct leaderless_shards *leaderless);
};

#endif
