/* Where keys are: the nodes that are known, and which of them leads which hash slot.
 *
 * Learnt from CLUSTER SLOTS, mended by MOVED. All of it is a hint: a node that is asked in vain
 * sends the request on, or says who leads. Servers may be broken or hostile: whatever they say, the
 * table stays sound and within its limits. Pure.
 */
#ifndef Q_CLIENT_ROUTES_H
#define Q_CLIENT_ROUTES_H

#include "base/limits.h"
#include "core/cluster/slot.h"

#include <quorate/quorate.h>

/* Of the list that quorate_open is given. */
#define SEEDS_MAX 64
/* Those, and all that a cluster may have; twice, for those that have left. */
#define PLACES_MAX (SEEDS_MAX + 2 * CLUSTER_NODES_MAX)
/* "[host]:65535"; a host name has at most 253 characters. */
#define ADDRESS_SIZE 264
/* No node known. */
#define PLACE_NONE UINT16_MAX

/* Requests of one lane are kept in order (order.c). */
#define LANE_COUNT 512

struct node_connection;

/* What to speak of: on a routed connection a node answers MOVED when another one leads the key; on
 * a plain one it sends the request there. */
enum route { ROUTE_DIRECT, ROUTE_PLAIN };
#define ROUTE_COUNT 2

struct place {
    char address[ADDRESS_SIZE]; /* HOST:PORT; empty = free. */
    bool is_seed;               /* From the user: never forgotten. */
    bool is_member;             /* In the last CLUSTER SLOTS. */
    uint32_t failures;          /* Since it last answered. */
    uint64_t avoid_until_ms;
    struct node_connection *connections[ROUTE_COUNT]; /* Borrowed; NULL = none. */
};

struct routes {
    struct place places[PLACES_MAX];
    size_t count;                 /* Places in use are before this one. */
    uint16_t leaders[SLOT_COUNT]; /* Places; PLACE_NONE = any node may be asked. */
    uint16_t runs[SLOT_COUNT]; /* Which run of the last CLUSTER SLOTS, from 0: a shard, or less. */
    size_t run_count;
    /* Slots of one shard have the same lane; so may others that are on the same nodes. */
    uint16_t lanes[SLOT_COUNT];
};

void routes_init(struct routes *routes);
/* Takes over "host:port,host:port". Q_OK, Q_EINVAL, Q_ETOOBIG. */
int routes_seed(struct routes *routes, const char *addresses);
/* The place with that address, which is made if there is none. PLACE_NONE: it is no address, or
 * there is no room. */
uint16_t routes_place(struct routes *routes, struct bytes host, int64_t port);
/* Takes over an answer to CLUSTER SLOTS. False: it is none, and nothing has changed. An empty one
 * is fine: the node cannot say. */
bool routes_learn(struct routes *routes, const struct quorate_reply *slots);
/* Takes over "MOVED slot host:port". False: it is none. */
bool routes_moved(struct routes *routes, struct bytes error);

/* 0..SLOT_COUNT - 1. */
uint16_t routes_slot(struct bytes key);

#endif
