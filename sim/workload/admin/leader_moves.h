/* The steward's pins, evictions and zones of leaders (core/cluster/leadership.h), and whether the
 * leaders follow them once the faults have ended. */
#ifndef Q_SIM_WORKLOAD_ADMIN_LEADER_MOVES_H
#define Q_SIM_WORKLOAD_ADMIN_LEADER_MOVES_H

#include "core/cluster/change/change.h"
#include "core/raft/log.h"

struct world;

/* False: not this time. Never in runs where a node stays broken: one whose links flap would take
 * and lose a shard that is pinned to it for ever. */
bool leader_moves_draw(struct world *world,
                       const struct cluster_map *map,
                       struct cluster_command *out_command);
/* No group is led from the wrong node while a replica could take over. Part of convergence; the
 * quiet phase then shows that no leader returns. */
bool leader_moves_are_done(const struct world *world);
/* Whether `term` began with a handover from `leader` to a replica that the map prefers. Convergence
 * does not wait for the default preference, whose attempts back off for minutes. */
bool leader_moves_explain(const struct world *world,
                          group_id group,
                          node_id leader,
                          raft_term term);

#endif
