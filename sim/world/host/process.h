/* Simulates processes that run several nodes, called cells (option `cells`). Each cell is a struct
 * host. A host that joins the cluster later becomes a further cell in the process of an initial
 * node.
 *
 * A kill or a power loss takes down all cells of a process. Other faults still hit single hosts,
 * which is harsher than what real cells face. This module tracks by itself which hosts share a
 * process, so that its checks do not depend on the cluster map being right.
 */
#ifndef Q_SIM_WORLD_HOST_PROCESS_H
#define Q_SIM_WORLD_HOST_PROCESS_H

#include "sim/world/host/host.h"

/* Returns the first cell of host `id`'s process, which is usually `id` itself. */
node_id sim_first_cell(const struct world *world, node_id id);
/* Whether host `id` is the first of several cells, even if the others have not been set up yet. */
bool sim_has_cells(const struct world *world, node_id id);
/* Calls host_crash for all cells of the host's process. */
void sim_crash_process(struct host *host, bool power, uint64_t down_us);

/* The `cells` checker: no process has two votes among the new, or among the old, voters of a Raft
 * configuration. */
void check_voters_apart(struct world *world, group_id group, const struct raft *raft);
/* The `cells` checker: no process has two of a leaderless shard's current replicas, or two of its
 * target replicas, in the cluster map. */
void check_copies_apart(struct world *world);

#endif
