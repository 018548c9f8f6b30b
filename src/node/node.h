/* A node: consensus, log and state machine, joined behind struct env.
 *
 * A node has no sockets, threads or clock. The server and the simulator both drive it through these
 * functions, and call node_turn after each batch of events. Requests go to its router
 * (node/router/router.h). */
#ifndef Q_NODE_NODE_H
#define Q_NODE_NODE_H

#include "base/ids.h"
#include "base/limits.h"
#include "base/list.h"
#include "core/cluster/map.h"
#include "core/leaderless/token.h"
#include "core/raft/raft.h"
#include "db/request.h"
#include "node/context/facts.h"
#include "node/context/options.h"
#include "node/control/health/routing_hints.h"
#include "node/control/membership/join/invite.h"
#include "node/control/rebalance/planner_driver.h"
#include "node/env.h"
#include "node/links/links.h"
#include "node/node_status.h"
#include "node/parts.h"
#include "node/raft/leadership.h"
#include "node/router/router.h"
#include "store/engine.h"
#include "store/file.h"
#include "store/wal/wal.h"

/* The parts (node/parts.h), all owned. A caller passes the one that a function asks for. */
struct node {
    struct node_context *ctx;
    struct links *links;
    struct groups *groups;
    struct router *router;
    struct leaderless_shards *leaderless;
    struct control *control;
};

/* Opens and replays the log, and starts the replicas as followers. `env` is borrowed until
 * node_free. On failure `error` has the cause and the remedy. Returns Q_OK, Q_ECORRUPT, Q_EIO,
 * Q_ENOSPC or Q_EINVAL (wrong cluster). */
int node_start(const struct node_options *options,
               const struct env *env,
               struct node **out_node,
               char *error,
               size_t error_size);
/* Begins or continues an orderly stop; call it at short intervals until the end. The node gives up
 * its leaderships and takes no more. Its peers choose other leaders, another master for Sentinel,
 * and other coordinators of leaderless requests. It still serves. */
void node_prepare_stop(struct node *node);
/* Fails all pending requests and frees the node, which may be NULL. No log job may be in flight. */
void node_free(struct node *node);

/* Handles a message from a peer. The caller has verified the frame's checksum and recipient. The
 * frame's `cluster_id` is checked here, because a HELLO may arrive before this node knows its
 * cluster, or come from another cluster. */
void node_receive(struct node *node, node_id from, uint64_t cluster_id, struct bytes body);

/* The connection to `id` has opened or closed. */
void node_peer_changed(struct node *node, node_id id, bool connected);
/* The log job has ended. `result` is the error of wal_job_write, or else the result of
 * wal_job_sync. */
void node_log_done(struct node *node, int result);
/* Sets this cell's part of maxmemory, which bounds the log in memory and the records for eviction;
 * 0 = none. */
void node_set_maxmemory(struct node *node, uint64_t bytes);

/* Call after every batch of events and at node_next_deadline. */
void node_turn(struct node *node);
uint64_t node_next_deadline(const struct node *node);

#endif
