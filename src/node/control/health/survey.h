/* What this node knows first-hand of replicas that cannot acknowledge writes: its own, the
 * followers of the groups that it leads, and the leaderless replicas that lack its writes. */
#ifndef Q_NODE_CONTROL_HEALTH_SURVEY_H
#define Q_NODE_CONTROL_HEALTH_SURVEY_H

#include "node/control/health/health_report.h"
#include "node/control/health/lag.h"
#include "node/parts.h"

struct survey_row {
    struct replica_health health; /* First, so that replica_health_compare orders these too. */
    struct lag lag;
    struct backlog backlog;
    uint64_t since_ms; /* The start of health.seconds. */
};

/* All zero at first. It also lists current replicas that lack the latest writes, to time them. */
struct survey {
    struct survey_row *rows; /* Owned, sorted. */
    size_t count;
    size_t capacity;
};

/* O(shards of the cluster). */
void survey_update(struct survey *survey, const struct control *control);
void survey_deinit(struct survey *survey);

#endif
