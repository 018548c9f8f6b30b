/* Measures how long batches of entries take to apply, for metrics. Only the server supplies the
 * clock, and the node's behaviour never depends on it. */
#ifndef Q_NODE_CONTEXT_APPLY_TIMER_H
#define Q_NODE_CONTEXT_APPLY_TIMER_H

#include "base/histogram.h"
#include "node/parts.h"

/* Zeroed: nothing is timed. */
struct apply_timer {
    uint64_t (*now_us)(void);    /* Monotonic. */
    struct histogram *histogram; /* Borrowed. */
};

void node_set_apply_timer(struct node_context *ctx, struct apply_timer timer);

static inline uint64_t apply_timer_begin(const struct apply_timer *timer)
{
    return timer->now_us != NULL ? timer->now_us() : 0;
}

static inline void apply_timer_end(const struct apply_timer *timer, uint64_t began_us)
{
    if (timer->now_us != NULL) {
        histogram_add(timer->histogram, timer->now_us() - began_us);
    }
}

#endif
