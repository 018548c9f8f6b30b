/* The settings of one Raft replica. */
#ifndef Q_CORE_RAFT_CONFIG_H
#define Q_CORE_RAFT_CONFIG_H

#include "core/raft/progress.h"

struct raft_config {
    node_id self;
    uint32_t heartbeat_ms;    /* Default 50. */
    uint32_t election_min_ms; /* Timeout drawn from [min, max]; defaults 300 and 600. */
    uint32_t election_max_ms;
    uint32_t linger_ms;           /* Not 0: appends linger (shortcuts.h), read rounds narrow. */
    size_t append_bytes_max;      /* Per message, or one entry. */
    struct raft_window window;    /* Of each follower. */
    size_t uncommitted_bytes_max; /* Proposals beyond are refused; always room for one. */
    size_t apply_bytes_max;       /* Per APPLY effect, or one entry. */
    uint32_t quiet_after_ms;      /* Nothing to do for so long: quiet. 0 = never; above
                                   * election_min_ms, or it is no proof that all are heard. */
    uint32_t lease_ms;            /* Of the leases it takes as leader (lease.h); 0 = none. */
    uint32_t pacing_period_ms;    /* See pacing.h; 0 = commits are never paced. */
    uint64_t seed;                /* For election timeouts. */
};

#endif
