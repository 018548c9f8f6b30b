/* The admin client changes the cluster during the faults: it moves shards, drains and removes
 * nodes, and changes keyspaces. It asks a random node, based on that node's cluster map.
 *
 * One change is under way at a time. The client relies on no outcome, since any change may be
 * refused, late or in doubt. The checkers verify what the cluster makes of the changes.
 */
#ifndef Q_SIM_WORKLOAD_ADMIN_ADMIN_CLIENT_H
#define Q_SIM_WORKLOAD_ADMIN_ADMIN_CLIENT_H

#include "node/router/map/map_change.h"
#include "sim/fault/rolling_upgrade.h"

struct world;

struct admin_client {
    struct world *world;
    struct map_change change;
    struct rolling_upgrade rolling_upgrade;
    uint32_t extra_wakes; /* Pending events besides the regular one. */
    bool is_busy;
    uint64_t asked; /* Changes requested so far; the next fields count their outcomes. */
    uint64_t done;
    uint64_t stale;
    uint64_t refused;
    uint64_t unsure;
};

void admin_client_init(struct world *world);
void admin_client_wake(struct world *world);
/* Whether no change is under way. */
bool admin_client_is_idle(const struct world *world);

#endif
