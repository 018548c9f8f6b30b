/* Decides, from one round of reports, whether `quorate recover zone` may stop the nodes that have
 * answered. */
#ifndef Q_NODE_OFFLINE_FAILOVER_CHOICE_H
#define Q_NODE_OFFLINE_FAILOVER_CHOICE_H

#include "node/offline/failover/coordinator.h"
#include "node/offline/failover/report.h"

#define FAILOVER_HAS_MAJORITY                                                                      \
    "the cluster has its majority, so there is nothing to recover. Nodes that are lost for good "  \
    "are replaced with quorate member replace"

/* A decoded report. */
struct survivor_state {
    struct buf bytes;              /* Owned. */
    struct failover_report report; /* Borrows from `bytes`, as does `order`. */
    struct failover_order order;
    struct cluster_map *map; /* Owned. */
};

enum choice { CHOICE_GO, CHOICE_WAIT, CHOICE_REFUSE };

/* Returns the node's state in this round, or NULL if it has not answered. */
const struct survivor_state *choice_find_state(const struct zone_failover *failover, node_id id);
/* Returns the newest map of this round, which must have a report. */
const struct cluster_map *choice_newest_map(const struct zone_failover *failover);
bool choice_has_zone(const struct cluster_map *map, const struct cluster_name *zone);

/* These two write failover->text for CHOICE_REFUSE. */
/* Whether no earlier attempt can have made a new cluster without this round's nodes knowing. */
enum choice choice_may_take_over(struct zone_failover *failover, uint64_t now_ms);
/* Whether the zone is lost, the cluster lacks a majority, and every running node has answered. */
enum choice choice_may_stop(struct zone_failover *failover,
                            const struct cluster_map *map,
                            uint64_t now_ms);

#endif
