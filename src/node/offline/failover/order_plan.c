#include "node/offline/failover/order_plan.h"

#include "base/err.h"

#include <stdio.h>

static bool read_surveys(struct order_plan *made, const struct failover_order *order)
{
    struct reader r = reader_of(order->surveys);
    for (size_t i = 0; i < order->survivor_count; i++) {
        struct recover_survey *survey = &made->surveys[i];
        if (recover_survey_read(read_sized(&r), survey) != Q_OK) {
            return false;
        }
        made->survey_count++;
        if (survey->self != order->survivors[i].id || survey->cluster_id != order->cluster_id) {
            return false;
        }
    }
    return reader_is_done(&r);
}

int order_plan_make(struct order_plan *made,
                    const struct failover_order *order,
                    char *error,
                    size_t error_size)
{
    if (!read_surveys(made, order)) {
        (void)snprintf(error, error_size,
                       "a survey is damaged, or of another release: use the nodes' release");
        return Q_EINVAL;
    }
    const int err =
        recover_plan_make(made->surveys, made->survey_count, &made->plan, error, error_size);
    if (err == Q_OK && order->new_cluster_id != 0 &&
        (made->plan.hash != order->plan_hash ||
         made->plan.map->cluster_id != order->new_cluster_id)) {
        (void)snprintf(error, error_size,
                       "the surveys lead to another plan than %016llx: use one release for the "
                       "command and the nodes",
                       (unsigned long long)order->plan_hash);
        return Q_EINVAL;
    }
    return err;
}

void order_plan_deinit(struct order_plan *made)
{
    recover_plan_deinit(&made->plan);
    while (made->survey_count > 0) {
        recover_survey_deinit(&made->surveys[--made->survey_count]);
    }
}
