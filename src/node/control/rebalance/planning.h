/* What the map should want: the planner (core/cluster/planner) at work, at the leader of group 0.
 *
 * It plans when the map has changed and once a second, and proposes the targets and leaves of the
 * plan; the next plan comes when all of these are answered. Who is alive it knows from hearing:
 * any message of a node's present process counts. A node that has nothing to say is asked for a
 * sign of life now and then. Nobody counts as silent for longer than this process runs.
 */
#ifndef Q_NODE_CONTROL_REBALANCE_PLANNING_H
#define Q_NODE_CONTROL_REBALANCE_PLANNING_H

#include <stdint.h>

struct node;
struct planning;

void planning_turn(struct node *node);
uint64_t planning_deadline(const struct node *node);
void planning_stop(struct node *node);
/* The state of this subsystem. */
void rebalance_init(struct node *node);
void rebalance_deinit(struct node *node);

#endif
