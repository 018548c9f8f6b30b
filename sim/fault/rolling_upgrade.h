/* A rolling upgrade under faults (option `upgrades`), as a part of the admin client's work.
 *
 * Machines start with a program that is limited to the previous release's cluster version
 * (node_options.version_max). The operator upgrades them one by one, sometimes rolls one back, and
 * tries to finalize at any time. The checker `upgrade` reports a cluster that has another version
 * before that, and a node that agrees to finalize while a member has never run the new program. All
 * other checkers examine the mixed cluster and the finalization as usual.
 */
#ifndef Q_SIM_FAULT_ROLLING_UPGRADE_H
#define Q_SIM_FAULT_ROLLING_UPGRADE_H

#include "core/cluster/change/change.h"
#include "sim/world/limits.h"

struct host;
struct world;

struct rolling_upgrade {
    /* By machine: it runs the new program, or will at its next start. */
    bool is_upgraded[SIM_NODES_MAX + 1];
    bool was_upgraded[SIM_NODES_MAX + 1]; /* By machine: it has ever been upgraded. */
    bool is_finalizing; /* A node has agreed to finalize, so there are no more rollbacks. */
};

/* Returns node_options.version_max for the machine's next start. */
uint16_t rolling_upgrade_version_max(const struct host *host);
/* Maybe upgrades a machine or rolls one back. */
void rolling_upgrade_step(struct world *world);
/* Sometimes asks the running node of `host` to finalize. Returns true if it agrees; the caller then
 * sends `out_command`. */
bool rolling_upgrade_draw_finalize(struct host *host, struct cluster_command *out_command);

#endif
