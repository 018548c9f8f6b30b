/* The orders that `quorate recover zone` gives to the nodes that survive a lost zone, and the file
 * `failover`, in which a node keeps the last one (docs/formats/recover.md).
 *
 * An attempt is one run of the command. Its first survivor decides how it ends: that node gets each
 * order before the others do, and takes either APPLY or CANCEL, never both.
 */
#ifndef Q_NODE_CONTROL_DISASTER_FAILOVER_ORDER_H
#define Q_NODE_CONTROL_DISASTER_FAILOVER_ORDER_H

#include "base/os/buf.h"
#include "core/cluster/map.h"
#include "store/file.h"

#define FAILOVER_PATH "failover"

/* The values are stored and sent. */
enum failover_kind {
    FAILOVER_NONE = 0,  /* There is no order. Never encoded. */
    FAILOVER_STOP = 1,  /* Take no part in the cluster, also after restarts. */
    FAILOVER_APPLY = 2, /* Apply the plan that follows from the surveys. */
    FAILOVER_CANCEL = 3 /* Take part again. Never stored. */
};

struct failover_survivor {
    node_id id;
    /* Its rollback check lacks the answer of a survivor, or has none at all. In a STOP order, each
     * node sets this for itself. */
    bool is_unchecked;
    /* Where the command reached it; may be empty. Nodes of two clusters do not exchange addresses,
     * so a repeated command finds the other survivors here. */
    struct cluster_address http;
};

struct failover_order {
    enum failover_kind kind;
    bool allows_loss;    /* The command has --allow-loss. */
    uint64_t cluster_id; /* The cluster that has lost the zone. */
    uint64_t attempt;
    struct cluster_name zone;
    size_t survivor_count;                                 /* At least 1. */
    struct failover_survivor survivors[CLUSTER_NODES_MAX]; /* Sorted by id. */
    /* The rest is zero unless the kind is APPLY. */
    bool is_lossless; /* The command has proven that the plan loses no acknowledged write. */
    uint64_t new_cluster_id;
    uint64_t plan_hash;
    struct bytes surveys; /* Borrowed. Each survivor's encoded survey, with its size (u32) first. */
};

void failover_order_write(const struct failover_order *order, struct buf *out);
/* Returns false if the bytes are malformed. The order borrows from `in`. */
bool failover_order_read(struct bytes in, struct failover_order *out_order);
/* Returns the node's index among the survivors, or survivor_count. */
size_t failover_order_find(const struct failover_order *order, node_id id);

/* Reads the file into `body`, from which the order borrows. Without a file, the kind is NONE.
 * Returns Q_OK, or Q_ECORRUPT or Q_EIO with a message. */
int failover_order_load(struct files *files,
                        struct buf *body,
                        struct failover_order *out_order,
                        char *error,
                        size_t error_size);
/* Stores an encoded order. It is durable when this returns Q_OK. Q_EIO, Q_ENOSPC. */
int failover_order_store(struct files *files, struct bytes order);

#endif
