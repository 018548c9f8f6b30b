/* Draws the admin client's commands for placing leaders (pins, evictions and zones;
 * core/cluster/leadership.h), and checks that the leaders follow them once the faults have
 * ended. */
#ifndef Q_SIM_WORKLOAD_ADMIN_LEADER_MOVES_H
#define Q_SIM_WORKLOAD_ADMIN_LEADER_MOVES_H

#include "core/cluster/change/change.h"
#include "core/raft/log.h"

struct world;

/* Sometimes draws a command, and returns whether it did. It never does in runs where a node stays
 * broken: a node with flapping links would for ever take and lose a shard that is pinned to it. */
bool leader_moves_draw(struct world *world,
                       const struct cluster_map *map,
                       struct cluster_command *out_command);
/* Whether no group is led from the wrong node while a better replica could take over. Convergence
 * waits for this. The run's last, idle phase then checks that no leadership moves again. */
bool leader_moves_are_done(const struct world *world);
/* Whether `term` began with a leadership transfer from `leader` to a replica that the map prefers.
 * Such a late change of leader is not a violation: convergence does not wait for transfers to the
 * default preferred leader, because their retries back off for minutes. */
bool leader_moves_explain(const struct world *world,
                          group_id group,
                          node_id leader,
                          raft_term term);

#endif
