/* Hosts that are cells of one process (option `cells`): each that joins is a cell of a founder.
 *
 * A kill or a loss of power takes all cells of a process. Other faults still hit single hosts,
 * which is more than cells have to bear. Who shares a process is known here without the cluster
 * map.
 */
#ifndef Q_SIM_WORLD_HOST_PROCESS_H
#define Q_SIM_WORLD_HOST_PROCESS_H

#include "sim/world/host/host.h"

/* The first cell of that host's process; mostly the host itself. */
node_id sim_first_cell(const struct world *world, node_id id);
/* It is the first of several, whether or not the others have been set up yet. */
bool sim_has_cells(const struct world *world, node_id id);
/* host_crash for all cells of its process. */
void sim_crash_process(struct host *host, bool power, uint64_t down_us);

/* Checker `cells`: no process has two votes in a half of a Raft configuration, ... */
void check_voters_apart(struct world *world, group_id group, const struct raft *raft);
/* ... nor in the replicas or the target of a leaderless shard, which votes by the map. */
void check_copies_apart(struct world *world);

#endif
