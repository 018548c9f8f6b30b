/* Finalizes an old cluster map (node/context/old_data/old_map.h) at CLUSTER_VERSION_MIN.
 *
 * Every node with such a map proposes that until its map has the version. A repeated command
 * changes nothing, so a restart needs no record of earlier attempts. No node runs on an old map
 * before the members have agreed to the upgrade (member_wait.h).
 */
#ifndef Q_NODE_CONTROL_MEMBERSHIP_OLD_DATA_FINALIZE_H
#define Q_NODE_CONTROL_MEMBERSHIP_OLD_DATA_FINALIZE_H

#include "node/router/map/map_change.h"

struct old_map_finalizer {
    struct map_change change;
    bool is_under_way;
    uint64_t propose_at_ms;
};

/* The node must be booted. */
void old_map_finalize_tick(struct control *control);
uint64_t old_map_finalize_deadline(const struct control *control);

#endif
