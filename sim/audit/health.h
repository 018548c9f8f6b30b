/* What simulated nodes report of each other (node/control/health/reachability.h), and whether it is
 * true.
 */
#ifndef Q_SIM_AUDIT_HEALTH_H
#define Q_SIM_AUDIT_HEALTH_H

struct host;
struct link_map;
struct world;

/* Has the node that was just started watch its links, as the server does. */
void health_watch(struct host *host);
/* All nodes have run, with these links, for long enough to know. No node may count two members as
 * up that are not linked both ways. Where every two nodes have a connection in some direction, all
 * must count the same ones, and some. */
void health_check(struct world *world, const struct link_map *links);

#endif
