/* Which of the running members count as up when some links between them are broken.
 *
 * Members are left out, the one with the most broken links first, until all that remain are linked
 * in both directions. So any majority of the rest can serve, and the number of failures that is
 * computed from it is never too high. The choice depends on the graph alone: nodes that have the
 * same reports leave the same members out.
 */
#ifndef Q_NODE_CONTROL_HEALTH_LINK_GRAPH_H
#define Q_NODE_CONTROL_HEALTH_LINK_GRAPH_H

#include "node/control/health/link_report.h"

/* Members are indexes, in order of id. */
struct link_graph {
    size_t count;
    /* [a][b]: what a reports of b (LINK_*); 0 unless both run. */
    uint8_t faults[CLUSTER_NODES_MAX][CLUSTER_NODES_MAX];
};

/* What `from` sends does not arrive at `to`. */
bool link_graph_is_broken(const struct link_graph *graph, size_t from, size_t to);
/* Sets `count` elements. */
void link_graph_exclude(const struct link_graph *graph, bool *out_is_excluded);

#endif
