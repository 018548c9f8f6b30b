/* Routing hints for cluster-aware clients: the leader of each slot, and its client addresses.
 *
 * The cluster map has neither, because leaders and listeners change without it. This module
 * combines the map with the leaders that this node knows and the addresses that peers advertise
 * (PEER_ABOUT), for CLUSTER SLOTS and MOVED.
 *
 * The node itself does not route by it. A client that follows a stale hint reaches a node that
 * forwards its request.
 */
#ifndef Q_NODE_CONTROL_HEALTH_ROUTING_HINTS_H
#define Q_NODE_CONTROL_HEALTH_ROUTING_HINTS_H

#include "base/ids.h"
#include "core/cluster/slot.h"
#include "node/parts.h"
#include "node/router/keyspaces.h"

/* Replicas of a shard, learners included. */
#define SHARD_VIEW_REPLICAS_MAX 16

/* A run of neighbouring slots that one shard owns. A shard may own several. */
struct node_shard_view {
    group_id group;
    uint16_t first_slot; /* Both ends included. */
    uint16_t last_slot;
    /* As far as this node knows; NODE_NONE = nobody, or not known. Of a shard that it has no
     * replica of and has not asked anything yet, a live replica that is likely to lead it. */
    node_id leader;
    uint64_t term;                             /* Of that leader; 0 = not known. */
    node_id replicas[SHARD_VIEW_REPLICAS_MAX]; /* The leader included. */
    size_t replica_count;
};

/* Runs of a keyspace (KEYSPACE_NONE as in node/router/keyspaces), in order of slot; together they
 * are all slots. None before the cluster is known, or when there is no such keyspace. One that is
 * not placed by hash slots is one run that this node leads and nobody follows: to whoever computes
 * slots, the node that is asked takes all keys, and sends them on. */
size_t node_shard_view_count(const struct node_context *ctx, keyspace_id keyspace);
/* The run at a place below node_shard_view_count. */
void node_shard_view_at(const struct control *control,
                        keyspace_id keyspace,
                        size_t place,
                        struct node_shard_view *out_view);
/* The run that a slot is in. False, and nothing written, when there are none. */
bool node_shard_view_of(const struct control *control,
                        keyspace_id keyspace,
                        uint16_t slot,
                        struct node_shard_view *out_view);
/* True when `id` is among the replicas. */
bool node_shard_view_has(const struct node_shard_view *view, node_id id);
/* A shard's replicas, in the order in which the map wants them to lead: the pinned one first, and
 * those that evict leaders last. None if there is no such shard. */
struct cluster_members node_preferred_leaders(const struct node_context *ctx, group_id group);
/* Whether clients should be sent to a node: it is up, by the rule that all nodes share, and its
 * process is not known to have ended. */
bool node_takes_clients(const struct control *control, node_id id);

#define LISTENER_NAME_SIZE 32  /* With its terminator. */
#define CLIENT_HOST_SIZE   256 /* A DNS name or a numeric address, and its terminator. */
/* Listeners of one node: eight for Redis clients, and HTTP's two. */
#define LISTENERS_MAX 10
/* The listener of --listen: every node has it, so it stands in for one that a node lacks. */
#define LISTENER_DEFAULT "client"

enum client_protocol { CLIENT_RESP = 1, CLIENT_HTTP = 2 };

/* Where clients reach a listener: never empty, never a wildcard, never port 0. */
struct client_address {
    char name[LISTENER_NAME_SIZE]; /* Of the listener: the same one means the same on all nodes. */
    enum client_protocol protocol;
    char host[CLIENT_HOST_SIZE];
    uint16_t port;
};

/* What the others, and clients, are told of this node from now on; at most LISTENERS_MAX. Copied.
 */
void node_advertise(struct control *control, const struct client_address *addresses, size_t count);
/* What a node said of itself: at most LISTENERS_MAX are written, and their number returned. 0 while
 * nothing is known of it. `id` is 1 to the number of nodes. */
size_t node_client_addresses(const struct control *control, node_id id, struct client_address *out);

#endif
