/* A driver tells a dialect run what it needs to know about one interface: how its nodes are
 * started, how its clients and its operator send requests, and what it guarantees. Functions that
 * send requests run in a task, a fiber that blocks in simulated time. */
#ifndef Q_SIM_DIALECT_DRIVER_H
#define Q_SIM_DIALECT_DRIVER_H

#include "front/http/dialect.h"
#include "sim/dialect/sockets.h"
#include "sim/dialect/testbed.h"

/* In a driver with `has_list`, this key is only appended to. */
#define DRIVER_LIST_KEY 0

/* One request of a client. Key 7 is named k7, and value 12 is written as w12. */
struct key_call {
    enum order_verb verb;
    uint32_t key;
    uint32_t value;
    /* ORDER_FIRST_CLIENT stands for the sending client's own session. */
    enum order_session session;
    node_id place;
    struct buf *metadata; /* The client's causal metadata, which the driver sends and updates. */
    /* Results. */
    struct buf found; /* For a read: text with the values; empty if the key is absent. */
    bool is_metadata_refused;
    bool found_nothing; /* This and the next: as in struct order_op. */
    bool found_value;
};

/* One request of the operator. */
struct admin_call {
    const char *method; /* NULL = there is nothing to do. */
    char path[64];
    char body[96];
    node_id adds;    /* The host that the request adds, or NODE_NONE. */
    node_id removes; /* The host that the request removes, or NODE_NONE. */
    /* Arguments of the two `sharded` commands that may evict nodes, reshard and add-member; 0 for
     * other commands. */
    uint32_t shard_count;
    uint32_t grows_shard; /* The shard that gets a member, from 1. */
};

struct dialect_driver {
    const char *name;
    enum session_kind kind;
    const struct http_dialect *http;
    const char *admin_headers;
    bool has_delete;
    bool has_list;
    bool withdraws_additions; /* A node that falls silent while it is added is removed again. */
    bool
        needs_majority; /* The data is in Raft groups, which must keep a majority of their disks. */
    uint32_t deadline_ms; /* A running node answers a request on a key within this time. */
    /* Draws the testbed's `founder_count` and `layout`. */
    void (*draw_layout)(struct testbed *bed);
    /* Adds what the host's command line says to the profile's settings. */
    void (*configure)(const struct testbed *bed, node_id place, struct node_options *options);
    /* Returns the name of the key's keyspace. `stored` holds the key's name, and may be replaced
     * with its stored form. If NULL, the keyspace is that of `http`. */
    const char *(*locate)(uint32_t key, struct buf *stored);
    /* Draws the session, and so the guarantee, of a request for the key. If NULL, requests are
     * causally consistent, except for one in `sessionless_one_in`. */
    enum order_session (*draw_session)(struct testbed *bed, uint32_t key);
    uint32_t sessionless_one_in;
    enum history_outcome (*send)(struct testbed *bed, struct key_call *call);
    /* The remaining functions may be NULL. */
    /* Starts the cluster, in place of hosts_found. */
    void (*start)(struct testbed *bed);
    void (*stop)(struct testbed *bed);
    /* Draws a command for a cluster with this map, and installs the host that it adds. */
    void (*draw_command)(struct testbed *bed,
                         const struct cluster_map *map,
                         struct admin_call *out_call);
    /* Writes the command that adds the host, or that replaces the member `lost` with it. */
    void (*write_invitation)(node_id place, node_id lost, struct admin_call *out_call);
    /* Writes the command that removes the host. If this is set, some runs have a round that
     * replaces every member (replacement.h). */
    void (*write_removal)(node_id place, struct admin_call *out_call);
    /* For dialects in which an added host has no shard yet: writes the command that puts it in the
     * first shard. For NODE_NONE, the command puts all members there. */
    void (*write_seating)(node_id place, struct admin_call *out_call);
    /* Does what the manual asks of an operator after the faults have ended. */
    void (*repair)(struct testbed *bed);
    /* Whether a member takes requests; NULL = all do. */
    bool (*serves)(struct testbed *bed, node_id place);
    /* Checks what the interface says about a converged cluster whose keys have these values. */
    void (*check_view)(struct testbed *bed, const uint32_t values[ROUND_KEYS]);
};

extern const struct dialect_driver SHARDED_DRIVER;
extern const struct dialect_driver PARTITIONED_DRIVER;
extern const struct dialect_driver RING_DRIVER;
extern const struct dialect_driver RAFT_KEYS_DRIVER;
extern const struct dialect_driver REPLICAS_DRIVER;
extern const struct dialect_driver NATIVE_DRIVER;

static inline const char *driver_method(enum order_verb verb)
{
    static const char *const METHODS[] = {"GET", "PUT", "DELETE", "POST"};
    return METHODS[verb];
}

static inline const char *driver_locate(const struct testbed *bed, uint32_t key, struct buf *stored)
{
    return bed->driver->locate != NULL ? bed->driver->locate(key, stored)
                                       : bed->driver->http->keyspace;
}

static inline enum order_session driver_draw_session(struct testbed *bed, uint32_t key)
{
    if (bed->driver->draw_session != NULL) {
        return bed->driver->draw_session(bed, key);
    }
    return prng_chance(&bed->prng, 1, bed->driver->sessionless_one_in) ? ORDER_NO_SESSION
                                                                       : ORDER_FIRST_CLIENT;
}

static inline int64_t driver_count_keys(const uint32_t values[ROUND_KEYS])
{
    int64_t count = 0;
    for (size_t key = 0; key < ROUND_KEYS; key++) {
        count += values[key] != ORDER_ABSENT;
    }
    return count;
}

#endif
