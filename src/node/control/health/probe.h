/* Readiness probes: sends an empty read to each shard, and decides whether shards that do not
 * answer make the probe fail.
 *
 * A keyspace probe passes only if every shard of that keyspace answers.
 *
 * A node probe fails only where another node could do better, because load balancers route by it.
 * It gives the shards half of its timeout, and skips those with too few running replicas. If a
 * shard is skipped or does not answer, the probe still passes unless:
 * - This node refused the read itself: it is overloaded, or its replica cannot be read.
 * - Other nodes reach a replica of that shard that this node cannot reach, and the shard has enough
 *   replicas if that one is counted.
 * - This node cannot read the cluster map from a majority in the other half of the timeout. It then
 *   cannot tell whether the other nodes are down or are serving without it.
 */
#ifndef Q_NODE_CONTROL_HEALTH_PROBE_H
#define Q_NODE_CONTROL_HEALTH_PROBE_H

#include "node/router/router.h"

/* Shorter than the timeouts of orchestrators. */
#define PROBE_TIMEOUT_MS 1000

/* The caller owns it, and keeps it until `done` or node_probe_cancel. */
struct node_probe {
    enum level level;     /* LEVEL_LINEARIZABLE or LEVEL_LOCAL. */
    keyspace_id keyspace; /* KEYSPACE_NONE = a node probe. */
    /* Called exactly once, maybe from within node_probe_start. `failure` is empty if the probe has
     * passed, else the reason; it is borrowed during the call. */
    void (*done)(struct node_probe *probe, struct bytes failure);
    void *owner;
    struct probe_run *run; /* Private. */
};

/* The node must already belong to a cluster. */
void node_probe_start(struct control *control, struct node_probe *probe);
/* Cancels a running probe; `done` will not be called. */
void node_probe_cancel(struct control *control, struct node_probe *probe);

#endif
