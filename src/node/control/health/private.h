/* The state of control/health. */
#ifndef Q_NODE_CONTROL_HEALTH_PRIVATE_H
#define Q_NODE_CONTROL_HEALTH_PRIVATE_H

#include "node/control/health/move_progress.h"
#include "node/control/health/survey.h"
#include "node/control/state.h"

#include <stdbool.h>
#include <stdint.h>

/* Conditions that have held once in this process. */
struct readiness {
    bool has_full_strength;
    bool has_caught_up;
};

struct health {
    uint64_t watch_at_ms; /* The next look at who is silent (node/control/health/local_status). */
    struct reachability *reachability; /* Owned; NULL = links are not watched. */
    struct readiness readiness;
    struct survey survey;
    struct move_progress moves;
    struct health_report report; /* This node's. */
    uint64_t survey_at_ms;
    uint64_t report_at_ms;
};

#endif
