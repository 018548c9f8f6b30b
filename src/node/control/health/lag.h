/* Tells from periodic samples whether a replica keeps up, and when it will have caught up. */
#ifndef Q_NODE_CONTROL_HEALTH_LAG_H
#define Q_NODE_CONTROL_HEALTH_LAG_H

#include <stdbool.h>
#include <stdint.h>

/* A replica is behind if a write takes longer than this to reach it. */
#define LAG_MS_MAX 1000

/* Whether a replica keeps up. Starts zeroed. */
struct lag {
    /* The sequence's end at target_at_ms, which the replica must reach; 0 = none. */
    uint64_t target;
    uint64_t target_at_ms;
    bool is_behind; /* Stays set until a target is reached in time. */
};

struct backlog_sample {
    uint64_t left;
    uint64_t at_ms;
};

/* Estimates when a backlog will be gone. Starts zeroed. */
struct backlog {
    uint64_t peak;
    struct backlog_sample older; /* The rate is measured from here. */
    struct backlog_sample newer; /* The next `older`. */
};

/* Records a sample: the replica has reached `position` in a sequence that ends at `head`. */
void lag_sample(struct lag *lag, uint64_t now_ms, uint64_t position, uint64_t head);
/* Returns the seconds until `left` is 0 at its recent net rate, which allows for new writes.
 * UINT32_MAX = it is not shrinking, or it is too early to tell. */
uint32_t backlog_sample(struct backlog *backlog, uint64_t now_ms, uint64_t left);

#endif
