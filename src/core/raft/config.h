/* The settings of one Raft replica. */
#ifndef Q_CORE_RAFT_CONFIG_H
#define Q_CORE_RAFT_CONFIG_H

#include "core/raft/progress.h"

struct raft_config {
    node_id self;
    uint32_t heartbeat_ms;    /* Default 50. */
    uint32_t election_min_ms; /* Timeout drawn from [min, max]; defaults 300 and 600. */
    uint32_t election_max_ms;
    /* If not 0, appends wait to be batched (shortcuts.h). A ReadIndex round then asks only some
     * followers at first, and all of them after this long. */
    uint32_t linger_ms;
    size_t append_bytes_max;      /* Per message; a single entry may exceed it. */
    struct raft_window window;    /* Limits on unacknowledged appends per follower. */
    size_t uncommitted_bytes_max; /* Proposals beyond this are refused, but one always fits. */
    size_t apply_bytes_max;       /* Per APPLY effect; a single entry may exceed it. */
    /* Idle time after which the group quiesces; 0 = never. Must exceed election_min_ms, so that the
     * leader has heard from all members since the last activity. */
    uint32_t quiet_after_ms;
    uint32_t lease_ms; /* Duration of this replica's leases as leader (lease.h); 0 = none. */
    uint32_t pacing_period_ms; /* See pacing.h; 0 = commits are never paced. */
    uint64_t seed;             /* For election timeouts. */
};

#endif
