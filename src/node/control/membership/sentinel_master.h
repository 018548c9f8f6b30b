/* Tells which node is the master of the Sentinel shard now (core/cluster/masters.h). Sentinel and
 * the Redis Cluster port both show this node. master_driver.h keeps the record that it follows. */
#ifndef Q_NODE_CONTROL_MEMBERSHIP_SENTINEL_MASTER_H
#define Q_NODE_CONTROL_MEMBERSHIP_SENTINEL_MASTER_H

#include "base/ids.h"
#include "node/parts.h"

#include <stdbool.h>

struct sentinel_view {
    group_id group; /* The Sentinel shard; 0 while there is no database 0. */
    /* The shard's leader; NODE_NONE unless it is known and up. In a leaderless shard, the first fit
     * replica. */
    node_id leader;
    /* NODE_NONE until the successor of a failed master is elected, and while a starting node's map
     * may be old. */
    node_id master;
    /* The failed master, while enough replicas are up to elect its successor; else NODE_NONE. */
    node_id failed;
    /* No master is recorded, and no leader hands over to a preferred replica. Sentinel then names
     * the leader, which its first client's question makes the master. */
    bool prefers_leader;
    /* This process has started for `quorate recover zone`. Clients may still wait for a master in
     * the lost zone, even if the plan has kept a later record that was never announced. */
    bool follows_failover;
    uint32_t silence_ms; /* A new leader replaces a master that does not answer for this long. */
};

struct sentinel_view node_sentinel_view(const struct control *control);

/* For a node that is stopping: whether the cluster map still records it as the Sentinel shard's
 * master, although another replica could take over. */
bool node_awaits_sentinel_successor(const struct control *control);

/* Whether a node is up, is not known to be stopping, and has a disk that is neither slow nor
 * full. */
bool sentinel_master_is_fit(const struct control *control, node_id id);
/* Call it in each turn, to end a starting node's wait for the current map. */
void sentinel_master_catch_up(struct control *control);

#endif
