/* Runs the planner (core/cluster/planner) at the leader of group 0, and proposes its changes.
 *
 * It plans when the map changes, and once a second. Overlapping plans would not see each other's
 * moves, so the next one waits until all proposals are answered.
 *
 * The planner needs to know which nodes are alive. Any message from a node's current process
 * counts, and idle nodes are pinged. No node counts as silent for longer than this process has run.
 */
#ifndef Q_NODE_CONTROL_REBALANCE_PLANNER_DRIVER_H
#define Q_NODE_CONTROL_REBALANCE_PLANNER_DRIVER_H

#include "node/parts.h"

#include <stddef.h>
#include <stdint.h>

struct planner_driver;

void planner_driver_turn(struct control *control);
uint64_t planner_driver_deadline(const struct control *control);
void planner_driver_stop(struct control *control);
/* Allocate and free control->rebalance. */
void rebalance_init(struct control *control);
void rebalance_deinit(struct control *control);

/* The cluster's progress towards the desired placement of replicas. */
struct node_move_status {
    size_t moving;    /* Groups that have a target they have not reached. */
    size_t misplaced; /* Replicas on nodes that must be emptied, plus missing replicas. */
    /* Targets that the planner would set next. If this and `moving` are 0, all replicas are in
     * place. */
    size_t planned;
};

/* Computes the status from this node's map. Takes a few milliseconds in a very large cluster. */
void node_move_status(const struct control *control, struct node_move_status *out_status);

#endif
