/* The client's routing table: the known nodes ("places"), and which of them leads each hash slot.
 *
 * The table is filled from CLUSTER SLOTS and corrected by MOVED. It is only a hint: a node that is
 * not the leader forwards the request or names the leader. Servers may be broken or hostile, so the
 * table stays valid and within its limits whatever they send. This module does no I/O.
 */
#ifndef Q_CLIENT_ROUTES_H
#define Q_CLIENT_ROUTES_H

#include "base/limits.h"
#include "core/cluster/slot.h"

#include <quorate/quorate.h>

/* Maximum number of addresses given to quorate_open. */
#define SEEDS_MAX 64
/* Room for the seeds and twice the largest cluster, to allow for nodes that have left. */
#define PLACES_MAX (SEEDS_MAX + 2 * CLUSTER_NODES_MAX)
/* "[host]:65535"; a host name has at most 253 characters. */
#define ADDRESS_SIZE 264
/* No node known. */
#define PLACE_NONE UINT16_MAX

/* Each slot maps to one of this many lanes. The requests of one lane are executed in the order in
 * which they were started (order.c). */
#define LANE_COUNT 512

struct node_connection;

/* The kind of connection. For a key that another node leads, a node replies MOVED on a direct
 * connection, and forwards the request on a plain one. */
enum route { ROUTE_DIRECT, ROUTE_PLAIN };
#define ROUTE_COUNT 2

struct place {
    char address[ADDRESS_SIZE]; /* HOST:PORT; empty = free. */
    bool is_seed;               /* Given by the user; never evicted. */
    bool is_member;             /* Listed in the last CLUSTER SLOTS, or named by MOVED. */
    uint32_t failures;          /* Failures since the node last answered. */
    uint64_t avoid_until_ms;
    struct node_connection *connections[ROUTE_COUNT]; /* Borrowed; NULL = none. */
};

struct routes {
    struct place places[PLACES_MAX];
    size_t count;                 /* Number of entries used in `places`. */
    uint16_t leaders[SLOT_COUNT]; /* Index in `places`; PLACE_NONE = ask any node. */
    uint16_t runs[SLOT_COUNT];    /* Index of the slot's range in the last CLUSTER SLOTS. */
    size_t run_count;
    /* The lane of each slot: a hash of the nodes that hold it. So the slots of one shard share a
     * lane, and other shards may share it, too. */
    uint16_t lanes[SLOT_COUNT];
};

void routes_init(struct routes *routes);
/* Adds the seed addresses in "host:port,host:port". Returns Q_OK, Q_EINVAL or Q_ETOOBIG. */
int routes_seed(struct routes *routes, const char *addresses);
/* Updates the table from a reply to CLUSTER SLOTS. Returns false, changing nothing, if the reply is
 * malformed. An empty reply is valid and means that the node does not know. */
bool routes_learn(struct routes *routes, const struct quorate_reply *slots);
/* Updates the table from the error "MOVED slot host:port". Returns false if it is malformed. */
bool routes_moved(struct routes *routes, struct bytes error);

/* Returns the key's hash slot, 0..SLOT_COUNT - 1. */
uint16_t routes_slot(struct bytes key);

#endif
