/* Collects what this node knows first-hand about replicas that cannot acknowledge writes: its own,
 * the followers of the groups that it leads, and the leaderless replicas that lack its writes. */
#ifndef Q_NODE_CONTROL_HEALTH_SURVEY_H
#define Q_NODE_CONTROL_HEALTH_SURVEY_H

#include "node/control/health/health_report.h"
#include "node/control/health/lag.h"
#include "node/parts.h"

struct survey_row {
    /* Must be first, so that replica_health_compare can sort these rows. */
    struct replica_health health;
    struct lag lag;
    struct backlog backlog;
    uint64_t since_ms; /* The start of health.seconds. */
};

/* Starts zeroed. Also lists current replicas that lack the latest writes, to measure how long they
 * take. */
struct survey {
    struct survey_row *rows; /* Owned, sorted. */
    size_t count;
    size_t capacity;
};

/* O(shards of the cluster). */
void survey_update(struct survey *survey, const struct control *control);
void survey_deinit(struct survey *survey);

#endif
