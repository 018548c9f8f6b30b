/* What the map should want: the planner (core/cluster/planner) at work, at the leader of group 0.
 *
 * It plans when the map has changed and once a second, and proposes the targets and leaves of the
 * plan; the next plan comes when all of these are answered. Who is alive it knows from hearing:
 * any message of a node's present process counts. A node that has nothing to say is asked for a
 * sign of life now and then. Nobody counts as silent for longer than this process runs.
 */
#ifndef Q_NODE_CONTROL_REBALANCE_PLANNING_H
#define Q_NODE_CONTROL_REBALANCE_PLANNING_H

#include "node/parts.h"

#include <stddef.h>
#include <stdint.h>

struct planning;

void planning_turn(struct control *control);
uint64_t planning_deadline(const struct control *control);
void planning_stop(struct control *control);
/* Allocate and free control->rebalance. */
void rebalance_init(struct control *control);
void rebalance_deinit(struct control *control);

/* Where the cluster is on its way to where its replicas should be. */
struct node_move_status {
    size_t moving;    /* Groups that have a target they have not reached. */
    size_t misplaced; /* Replicas on nodes that are to be empty, and those that are missing. */
    /* Targets that would be set next: 0 and 0 moving = all is where it should be. */
    size_t planned;
};

/* As this node knows it. Takes some milliseconds in a very large cluster. */
void node_move_status(const struct control *control, struct node_move_status *out_status);

#endif
