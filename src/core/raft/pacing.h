/* Slows a group's writers to the speed of a follower that would otherwise be left behind.
 *
 * A majority commits without its slowest member, so a bulk load outruns a follower that is only a
 * little slower than the others, and the group loses its spare replica. Waiting for every follower
 * would instead let one bad disk or link stop all writes.
 *
 * So the leader compares, once a period, how many entries it committed and how many each lagging
 * follower acknowledged. If a follower falls further behind, the leader commits a little more
 * slowly than that follower acknowledges, until the follower has caught up. A follower that manages
 * less than a quarter of the unpaced rate is not waited for. Clients then wait longer for their
 * replies. No entry is held for more than two periods.
 *
 * Only the commit index is delayed, which is always safe. Reads and replication go on.
 */
#ifndef Q_CORE_RAFT_PACING_H
#define Q_CORE_RAFT_PACING_H

#include "core/raft/log.h"

struct raft;

/* Zeroed, nothing is paced. Rates are entries per period. */
struct raft_pacing {
    uint64_t period_start_ms;
    raft_index start_commit; /* The index that could commit at period_start_ms. */
    raft_index start_last;   /* The log's last index at period_start_ms. */
    uint64_t rate;           /* Entries that may commit in this period; 0 = no limit. */
    uint64_t unpaced_rate;   /* Rate in the last period without a limit. */
};

/* All functions here are for a leader only. */

void raft_pacing_tick(struct raft *raft);
/* When raft_pacing_tick is due; UINT64_MAX if nothing is held. */
uint64_t raft_pacing_deadline(const struct raft *raft);
/* The highest index that may commit now. */
raft_index raft_pacing_limit(const struct raft *raft);

#endif
