/* Derives the disaster recovery plan from the surveys in an APPLY order. The command and every
 * survivor do this, and arrive at the same plan. */
#ifndef Q_NODE_OFFLINE_FAILOVER_ORDER_PLAN_H
#define Q_NODE_OFFLINE_FAILOVER_ORDER_PLAN_H

#include "node/control/disaster/failover_order.h"
#include "node/control/disaster/recover.h"

/* Starts zeroed, and must not move while it holds a plan. */
struct order_plan {
    struct recover_survey surveys[CLUSTER_NODES_MAX]; /* Owned. */
    size_t survey_count;
    struct recover_plan plan; /* Owned. */
};

/* Returns Q_OK, or Q_EINVAL with a message if the surveys are not those of the order's survivors,
 * or lead to no plan or to another than the order names. An order with a `new_cluster_id` of 0
 * names none yet. Call order_plan_deinit in any case. */
int order_plan_make(struct order_plan *made,
                    const struct failover_order *order,
                    char *error,
                    size_t error_size);
/* Leaves it zeroed. */
void order_plan_deinit(struct order_plan *made);

#endif
