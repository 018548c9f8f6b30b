/* Injects faults that no client should notice, one at a time (option `benign`).
 *
 * Each fault leaves every shard a majority that any node but an isolated one can reach, if need be
 * through a third node. The canary clients (sim/workload/canary.h) start the faults and check the
 * replies.
 */
#ifndef Q_SIM_FAULT_BENIGN_H
#define Q_SIM_FAULT_BENIGN_H

#include "base/ids.h"
#include "base/prng.h"

struct world;

enum benign_mode {
    BENIGN_OFF,
    BENIGN_LINKS,  /* Broken, stuck and cut links, isolated nodes, and orderly restarts. */
    BENIGN_CHANGES /* Broken connections, while the admin client changes the cluster. */
};

struct benign {
    uint64_t began_us;  /* When the last fault began. */
    uint64_t until_us;  /* No other fault begins before this time. */
    node_id excused;    /* The node that the fault isolates or stops, or NODE_NONE. */
    node_id stuck_from; /* The connection that carries nothing; NODE_NONE = none. */
    node_id stuck_to;
    bool is_isolation;
};

/* Whether the cluster has formed, and has recovered from the last fault. */
bool benign_is_calm(const struct world *world);
/* Checks the end of the last fault, and may begin the next. */
void benign_step(struct world *world, struct prng *prng);
/* Both require benign_is_calm. benign_isolate cuts the node off for some seconds; benign_keep_calm
 * prevents faults for `takes_us`. */
void benign_isolate(struct world *world, node_id id);
void benign_keep_calm(struct world *world, uint64_t takes_us);
/* Returns how long the node has been cut off from all others; 0 if it is not cut off. */
uint64_t benign_isolated_us(const struct world *world, node_id id);

#endif
