/* Whether a replica can acknowledge writes, and how far it has got in catching up (its refill). Any
 * node can answer this for any replica.
 *
 * Each node that watches its links sends a report of the lagging replicas that it knows of
 * (survey.h) to all members: every second, and when a replica's state or the cluster map changes. A
 * replica is current if its own node has a recent report, and no report of the shard's nodes lists
 * it. So a missing report never raises the fault tolerance that is shown.
 *
 * Leaderless requests avoid replicas that are catching up, and the planner waits longer for a
 * refill that has made progress (rebalance/refill_grace.h). No guarantee depends on any of this.
 */
#ifndef Q_NODE_CONTROL_HEALTH_REPLICA_HEALTH_H
#define Q_NODE_CONTROL_HEALTH_REPLICA_HEALTH_H

#include "core/cluster/map.h"
#include "node/control/health/health_report.h"
#include "node/parts.h"

struct peer_header;

/* A report is valid for this long, which bounds how long a change can go unnoticed. */
#define HEALTH_REPORT_VALID_MS 2500

/* `id` is one of the shard's replicas or targets. */
struct replica_health node_replica_health(const struct control *control,
                                          const struct cluster_shard *shard,
                                          node_id id);
/* A replica_is_behind_fn (node/leaderless/rounds/replica_choice.h), with a struct control. */
bool replica_health_is_behind(const void *context, group_id group, node_id id);
/* Whether a leaderless replica has no state yet, is fetching one, or has not reported. False where
 * nodes send no reports. */
bool replica_health_may_be_filling(const struct control *control,
                                   const struct cluster_shard *shard,
                                   node_id id);
/* A static phrase for health->failure; NULL = there is none. */
const char *replica_health_failure_text(const struct replica_health *health);

void replica_health_receive(struct control *control,
                            node_id from,
                            const struct peer_header *header,
                            struct reader *r);
void replica_health_tick(struct control *control);
uint64_t replica_health_deadline(const struct control *control);

#endif
