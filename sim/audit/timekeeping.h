/* Judges the time of shards against the world's true time (docs/decisions/0041).
 *
 * While one wall clock is far ahead, no shard follows it. And at the end of a run, unless a clock
 * has just been corrected, no shard is left ahead of a confirmed cluster time, and leaderless
 * shards go by it if a majority of the clocks that are running do.
 */
#ifndef Q_SIM_AUDIT_TIMEKEEPING_H
#define Q_SIM_AUDIT_TIMEKEEPING_H

#include "base/ids.h"

#include <stdbool.h>

struct host;
struct world;

struct timekeeping {
    node_id ahead; /* The one host whose clock has been far ahead; NODE_NONE = none. */
    /* A second one has, or the first has used its clock without hearing two others. */
    bool may_be_ahead;
    uint64_t corrected_at_us; /* When a clock was last put right. */
};

/* The host's wall clock has been set far ahead. */
void timekeeping_set_ahead(struct world *world, node_id id);
/* After each turn of a node. */
void timekeeping_check(struct host *host);
/* At the end of the run. */
void timekeeping_final_check(struct world *world);

#endif
