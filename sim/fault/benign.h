/* Faults that no client should notice, one at a time (option `benign`).
 *
 * Each leaves every shard a majority that any node but an isolated one can reach, if need be
 * through a third node. sim/workload/canary.h starts them and judges what clients are told.
 */
#ifndef Q_SIM_FAULT_BENIGN_H
#define Q_SIM_FAULT_BENIGN_H

#include "base/ids.h"
#include "base/prng.h"

struct world;

enum benign_mode {
    BENIGN_OFF,
    BENIGN_LINKS,  /* Broken, stuck and cut links, isolated nodes, and orderly restarts. */
    BENIGN_CHANGES /* Broken connections, while the steward changes the cluster. */
};

struct benign {
    uint64_t began_us;  /* Of the last fault. */
    uint64_t until_us;  /* No other one begins before. */
    node_id excused;    /* The node that it isolates or stops; NODE_NONE = none. */
    node_id stuck_from; /* The connection that carries nothing; NODE_NONE = none. */
    node_id stuck_to;
    bool is_isolation;
};

/* The cluster has formed, and has recovered from the last fault. */
bool benign_is_calm(const struct world *world);
/* Judges the end of the last fault, and may begin the next. */
void benign_step(struct world *world, struct prng *prng);
/* These two need a calm cluster. The second keeps it so for that long. */
void benign_isolate(struct world *world, node_id id);
void benign_keep_calm(struct world *world, uint64_t takes_us);
/* For how long the node has been cut off from all others; 0 = it is not. */
uint64_t benign_isolated_us(const struct world *world, node_id id);

#endif
