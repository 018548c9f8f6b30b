/* The state of control/rebalance. */
#ifndef Q_NODE_CONTROL_REBALANCE_PRIVATE_H
#define Q_NODE_CONTROL_REBALANCE_PRIVATE_H

#include "base/list.h"
#include "node/control/rebalance/resharding.h"

/* Placing: the node's part. */
struct placings {
    struct list moving; /* Leaders whose group is not what the map wants. */
    struct list astray; /* Leaders that are not preferred; of all else nothing is to be done. */
    uint64_t moving_at_ms;
    uint64_t astray_at_ms;
    size_t hand_overs; /* Begun at the last look. */
};

/* Resharding: the node's part. */
struct reshardings {
    struct list jobs;
    uint64_t at_ms;          /* The next look at them. */
    uint64_t rests_until_ms; /* For clients, between two pieces. */
    struct resharding_stats stats;
};

struct rebalance {
    struct placings placing;
    struct reshardings resharding;
    struct planning *planning; /* Owned; NULL = nothing was planned here yet. */
};

#endif
