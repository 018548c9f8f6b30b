/* Checks the nodes' readiness probes during an enumerated partition against the links that are up.
 *
 * Before the partition, a keyspace is created with one single-replica shard per node, so that most
 * partitions put some shard out of reach. Near the end of the partition every node is probed
 * (node/control/health/probe.h). A node serves a shard if it is linked both ways with the shard's
 * leader. The probe must fail if a neighbour serves a shard that the node does not, or if the node
 * serves neither every shard nor the cluster map. Otherwise the probe must pass.
 *
 * A node can also reach a leader through a relaying node, which could hide a probe that passes
 * wrongly. So in runs whose first leader is node 1, relayed messages are dropped once the probes
 * start. In the other runs a probe may pass if only relays could tell it of a shard that it lacks.
 */
#ifndef Q_SIM_AUDIT_READINESS_H
#define Q_SIM_AUDIT_READINESS_H

#include "node/control/health/probe.h"
#include "node/router/map/map_change.h"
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

/* Creates the keyspace, before the partition. Returns true once every node knows it. */
bool readiness_audit_prepare(struct world *world);
/* Called during the partition. Starts the probes near its end. */
void readiness_audit_step(struct world *world);
/* Whether the arriving message must be dropped. */
bool readiness_audit_drops(const struct world *world, struct bytes body);
/* Checks the probes' results at the end of the partition. */
void readiness_audit_check(struct world *world, const struct link_map *links);

#endif
