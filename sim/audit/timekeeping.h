/* Checks the time of shards against the simulation's true time (docs/decisions/0041).
 *
 * While only one wall clock is far ahead, no shard may follow it. At the end of a run, unless a
 * clock has just been corrected, no shard may be ahead of a confirmed cluster time, and leaderless
 * shards must follow cluster time if a majority of the processes' wall clocks agree with it.
 */
#ifndef Q_SIM_AUDIT_TIMEKEEPING_H
#define Q_SIM_AUDIT_TIMEKEEPING_H

#include "base/ids.h"

#include <stdbool.h>

struct host;
struct world;

struct timekeeping {
    node_id ahead; /* The one host whose clock has been far ahead; NODE_NONE = none. */
    /* Shards may legitimately be ahead: a second clock has been far ahead, or the first host used
     * its clock without samples from two others. */
    bool may_be_ahead;
    /* The hosts, a bit each, whose leaderless clock is not set yet and has seen a wall clock that
     * is far ahead, with no majority to correct it. */
    uint32_t misled;
    /* The most that such a host was ahead when it set that clock. Before cluster version 8, the
     * others wait this long for it. */
    uint64_t lone_lead_us;
    uint64_t corrected_at_us; /* When a clock was last corrected. */
};

/* Records that the host's wall clock has been set far ahead. */
void timekeeping_set_ahead(struct world *world, node_id id);
/* Called after each turn of a node. */
void timekeeping_check(struct host *host);
void timekeeping_final_check(struct world *world);

#endif
