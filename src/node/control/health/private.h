/* The private state of control/health, which tracks the health of peers, links and replicas. */
#ifndef Q_NODE_CONTROL_HEALTH_PRIVATE_H
#define Q_NODE_CONTROL_HEALTH_PRIVATE_H

#include "node/control/health/move_progress.h"
#include "node/control/health/survey.h"
#include "node/control/state.h"

#include <stdbool.h>
#include <stdint.h>

/* Readiness conditions that stay true once they have held in this process. */
struct readiness {
    bool has_full_strength;
    bool has_caught_up;
};

struct health {
    uint64_t watch_at_ms;              /* When silent peers are pinged next (local_status.h). */
    struct reachability *reachability; /* Owned; NULL = links are not watched. */
    struct readiness readiness;
    struct survey survey;
    struct move_progress moves;
    struct health_report report; /* This node's own report. */
    uint64_t survey_at_ms;
    uint64_t report_at_ms;
};

#endif
