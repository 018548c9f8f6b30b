/* Readiness probes during an enumerated partition, judged against the links that are up.
 *
 * Before the cut a keyspace is created with one replica on each node, so that most patterns put
 * some shard out of reach. Near the end of the cut every node is probed
 * (node/control/health/probe.h). A node serves a shard if it is linked both ways with its leader.
 * The probe must fail if a neighbour serves a shard that the node does not, or if the node serves
 * neither every shard nor the cluster map. Otherwise it must pass.
 *
 * A relay can serve a shard in place of a link, and so hide a probe that passes wrongly. In the
 * runs whose first leader is node 1, relayed messages are therefore lost from the probes on.
 */
#ifndef Q_SIM_AUDIT_READINESS_H
#define Q_SIM_AUDIT_READINESS_H

#include "node/control/health/probe.h"
#include "node/router/map_change.h"
#include "sim/world/limits.h"

struct link_map;
struct world;

enum probe_result { PROBE_PENDING, PROBE_PASSED, PROBE_FAILED };

struct readiness_audit {
    struct map_change creation;
    bool is_creating;
    bool has_probed;
    struct node_probe probes[SIM_NODES_MAX + 1]; /* By node. */
    enum probe_result results[SIM_NODES_MAX + 1];
};

/* Before the cut. True once every node knows the keyspace. */
bool readiness_audit_prepare(struct world *world);
/* During the cut. */
void readiness_audit_step(struct world *world);
/* True when the message that arrives now is to be lost. */
bool readiness_audit_drops(const struct world *world, struct bytes body);
/* At its end. */
void readiness_audit_check(struct world *world, const struct link_map *links);

#endif
