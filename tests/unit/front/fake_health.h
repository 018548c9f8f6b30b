/* Replica health for fake nodes: a replica is current while its node is up. */
#ifndef Q_TESTS_UNIT_FRONT_FAKE_HEALTH_H
#define Q_TESTS_UNIT_FRONT_FAKE_HEALTH_H

#include "node/control/health/move_progress.h"
#include "node/control/health/reachability.h"
#include "node/control/health/replica_health.h"
#include "node/control/lifecycle/cut_log.h"

struct moved_bytes node_moved_bytes(const struct control *control)
{
    (void)control;
    return (struct moved_bytes){0};
}

struct replica_health node_replica_health(const struct control *control,
                                          const struct cluster_shard *shard,
                                          node_id id)
{
    return (struct replica_health){.group = shard->group,
                                   .node = id,
                                   .state =
                                       node_is_up(control, id) ? REPLICA_CURRENT : REPLICA_DOWN,
                                   .seconds_left = HEALTH_SECONDS_UNKNOWN};
}

size_t cut_log_waive(struct control *control, node_id lost)
{
    (void)control;
    (void)lost;
    return 0;
}

const char *replica_health_failure_text(const struct replica_health *health)
{
    (void)health;
    return NULL;
}

#endif
