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
#include "node/router/request/keyspaces.h"

/* Most replicas of a shard, learners included. */
#define SHARD_VIEW_REPLICAS_MAX 16

/* A range of consecutive slots that one shard owns. A shard may own several ranges. */
struct node_shard_view {
    group_id group;
    uint16_t first_slot; /* Both ends included. */
    uint16_t last_slot;
    /* The leader as far as this node knows; NODE_NONE = none known. If this node has no replica of
     * the shard and has not contacted it yet, a live replica that is likely to lead it. */
    node_id leader;
    uint64_t term;                             /* The leader's term; 0 = unknown. */
    node_id replicas[SHARD_VIEW_REPLICAS_MAX]; /* The leader included. */
    size_t replica_count;
};

/* Returns the number of slot ranges of a keyspace (KEYSPACE_NONE as in
 * node/router/request/keyspaces). In slot order, they cover all slots. Returns 0 before the cluster
 * is known, or if there is no such keyspace. A keyspace that is not placed by hash slots appears as
 * one range that this node leads, without followers: clients send all keys to this node, which
 * forwards them. */
size_t node_shard_view_count(const struct node_context *ctx, keyspace_id keyspace);
/* Gives the range at index `place`, which must be below node_shard_view_count. */
void node_shard_view_at(const struct control *control,
                        keyspace_id keyspace,
                        size_t place,
                        struct node_shard_view *out_view);
/* Gives the range that contains `slot`. Returns false, and writes nothing, if there are no
 * ranges. */
bool node_shard_view_of(const struct control *control,
                        keyspace_id keyspace,
                        uint16_t slot,
                        struct node_shard_view *out_view);
/* True when `id` is among the replicas. */
bool node_shard_view_has(const struct node_shard_view *view, node_id id);
/* Returns a shard's replicas in the order in which the map wants them to lead. The replica that an
 * operator has pinned as leader comes first, and replicas on nodes that are marked to give up their
 * leaderships come last. Empty if there is no such shard. */
struct cluster_members node_preferred_leaders(const struct node_context *ctx, group_id group);
/* Whether clients should be sent to a node: it is up, by the rule that all nodes share, and its
 * process is not known to have ended. */
bool node_takes_clients(const struct control *control, node_id id);

#define LISTENER_NAME_SIZE 32  /* With its terminator. */
#define CLIENT_HOST_SIZE   256 /* A DNS name or a numeric address, and its terminator. */
/* Most listeners of one node: eight for Redis clients and two for HTTP. */
#define LISTENERS_MAX 10
/* The name of the --listen listener. Every node has it, so its address is used when a node lacks
 * the listener that was asked for. */
#define LISTENER_DEFAULT "client"

enum client_protocol { CLIENT_RESP = 1, CLIENT_HTTP = 2 };

/* Where clients reach a listener: never empty, never a wildcard, never port 0. */
struct client_address {
    char name[LISTENER_NAME_SIZE]; /* The listener's name, which means the same on all nodes. */
    enum client_protocol protocol;
    char host[CLIENT_HOST_SIZE];
    uint16_t port;
};

/* Sets this node's addresses as advertised to peers and clients; at most LISTENERS_MAX. They are
 * copied. */
void node_advertise(struct control *control, const struct client_address *addresses, size_t count);
/* Writes the addresses that node `id` has advertised, at most LISTENERS_MAX, and returns their
 * number; 0 if none are known yet. `id` is 1 to the number of nodes. */
size_t node_client_addresses(const struct control *control, node_id id, struct client_address *out);

#endif
