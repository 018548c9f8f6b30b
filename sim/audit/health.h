/* Checks that the nodes' reports of which peers are up (node/control/health/reachability.h) match
 * the simulated links. */
#ifndef Q_SIM_AUDIT_HEALTH_H
#define Q_SIM_AUDIT_HEALTH_H

struct host;
struct link_map;
struct world;

/* Makes a newly started node watch its links, as the server does. */
void health_watch(struct host *host);
/* Checks each node's set of up nodes. Call it after the nodes have run with `links` long enough to
 * notice them. No node may count two members as up unless they are linked both ways. If every pair
 * of nodes is linked in some direction, all nodes must report the same, nonempty set. */
void health_check(struct world *world, const struct link_map *links);

#endif
