/* When a node's reshards rest, so that they leave the CPU and the disk to clients. */
#ifndef Q_NODE_CONTROL_REBALANCE_RESHARD_PACE_H
#define Q_NODE_CONTROL_REBALANCE_RESHARD_PACE_H

#include "node/parts.h"

#include <stdbool.h>
#include <stdint.h>

struct slot_copy_status;

/* Zeroed at first. */
struct reshard_pace {
    uint64_t rests_until_ms;    /* Because of `reshard-pace`. */
    uint64_t work_began_ms;     /* When the present interval of work began, ... */
    uint64_t work_began_cpu_ms; /* ... and the thread's CPU time then. */
    uint64_t cycle_ends_ms;     /* Of the last rest for compactions, and the work after it. */
};

/* Whether to put off the copy that is under way or, with NULL, other copying and deleting. */
bool reshard_pace_is_resting(struct control *control, const struct slot_copy_status *copy);
/* Starts the rest that `reshard-pace` asks for after a piece has been frozen for `frozen_ms`. */
void reshard_pace_rest_after_freeze(struct control *control, uint64_t frozen_ms);
/* Whether the next piece must wait for the end of a rest. */
bool reshard_pace_delays_freeze(const struct control *control);

#endif
