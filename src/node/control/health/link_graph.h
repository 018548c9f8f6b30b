/* Decides which running members count as up when some links between them are broken.
 *
 * Members are left out, the one with the most broken links first, until all that remain are linked
 * in both directions. So any majority of the rest can serve, and the fault tolerance that is
 * computed from the rest is never too high. The choice depends on the graph alone: nodes that have
 * the same reports leave the same members out.
 */
#ifndef Q_NODE_CONTROL_HEALTH_LINK_GRAPH_H
#define Q_NODE_CONTROL_HEALTH_LINK_GRAPH_H

#include "node/control/health/link_report.h"

/* The link faults between members. Members are identified by their index in id order. */
struct link_graph {
    size_t count;
    /* faults[a][b] has the LINK_* flags that a reports about b; 0 unless both are running. */
    uint8_t faults[CLUSTER_NODES_MAX][CLUSTER_NODES_MAX];
};

/* Whether messages from `from` fail to arrive at `to`. */
bool link_graph_is_broken(const struct link_graph *graph, size_t from, size_t to);
/* Marks the members to leave out. `out_is_excluded` has graph->count elements. */
void link_graph_exclude(const struct link_graph *graph, bool *out_is_excluded);

#endif
