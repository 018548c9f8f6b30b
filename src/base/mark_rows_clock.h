/* Reachability marks of cluster time and shard time: a part of the table in base/mark_rows.h. */
#ifndef Q_BASE_MARK_ROWS_CLOCK_H
#define Q_BASE_MARK_ROWS_CLOCK_H

#define Q_MARK_CLOCK_MAP(X)                                                                        \
    X(LEADERLESS_CLOCK_OFF, "a node goes by its peers' clocks")                                    \
    X(CLOCK_OUTVOTED, "a node's wall clock disagrees with the majority and is not used")           \
    X(CLOCK_REWOUND, "a shard that is ahead of cluster time is rewound")                           \
    X(CLOCK_REWIND_WAITS, "a rewind waits for expired keys to be purged, or for a handover")       \
    X(CLOCK_OFFSET_TAKEN, "a shard takes keys from one that was rewound further")                  \
    X(CLOCK_LEADERLESS_STEP, "leaderless time steps forward to cluster time")

#endif
