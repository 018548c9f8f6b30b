/* A keyspace of its own, that whoever starts the nodes wants the cluster to have.
 *
 * DESIGN
 *
 * All first nodes are started with the same wish (node_options.own). When the cluster has formed,
 * and as long as its map has no keyspace of that name, each of them asks for it with the ordinary
 * command. The first one is carried out; the others find that it is so already. So nobody has to be
 * chosen for it, and a node that dies in between leaves nothing half done: one command makes the
 * keyspace with all replicas where they are to be (CLUSTER_RF_GIVEN), and the planner leaves them
 * there.
 *
 * From then on it is a keyspace as any other, and a TARGET command moves its replicas. Once dropped
 * it is made anew, empty.
 */
#ifndef Q_NODE_CONTROL_MAP_OWN_KEYSPACE_H
#define Q_NODE_CONTROL_MAP_OWN_KEYSPACE_H

#include "base/limits.h"
#include "core/cluster/map.h"

struct node;

struct own_shard {
    struct cluster_split first_key; /* In ranges; empty for the first shard. */
    /* Its replicas, as places in node_options.addresses, the first one in front. */
    uint8_t count;
    uint8_t places[CLUSTER_REPLICAS_MAX];
};

/* At most one shard for each of the first nodes. */
struct own_keyspace {
    /* Nodes will come and go by themselves. So the first keyspace is to be on all of them before
     * this one is made: a fixed number of replicas would hold back who leaves a small cluster. */
    bool has_guests;
    /* As in a create command. `replication` does not count. shard_count 0: nothing is wanted. */
    struct cluster_keyspace keyspace;
    struct own_shard shards[CLUSTER_NODES_MAX];
};

/* node.c calls these: once per turn; the next time something is to be done; at the end. */
void own_keyspace_turn(struct node *node);
uint64_t own_keyspace_deadline(const struct node *node);
void own_keyspace_stop(struct node *node);

#endif
