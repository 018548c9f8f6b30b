/* Somebody who runs the cluster: asks, while there are faults, for other places of shards, for
 * drains and for other keyspaces, by any node and by what that node's map says.
 *
 * One change is under way at a time; what it comes to is not relied upon, for any of them may be
 * refused, late or in doubt. What the cluster must make of them is for the checkers to say.
 */
#ifndef Q_SIM_WORKLOAD_ADMIN_ADMIN_CLIENT_H
#define Q_SIM_WORKLOAD_ADMIN_ADMIN_CLIENT_H

#include "node/router/map_change.h"
#include "sim/fault/rolling_upgrade.h"

struct world;

struct admin_client {
    struct world *world;
    struct map_change change;
    struct rolling_upgrade rolling_upgrade;
    bool is_busy;
    bool has_asked_full_order; /* For any keyspace, ever. */
    uint64_t asked;            /* Changes so far, and what became of them. */
    uint64_t done;
    uint64_t stale;
    uint64_t refused;
    uint64_t unsure;
};

void admin_client_init(struct world *world);
void admin_client_wake(struct world *world);
/* No change is under way. */
bool admin_client_is_idle(const struct world *world);

#endif
