/* The reachability marks of failovers between zones (base/mark_rows.h). They are set in sim/,
 * because only the simulator knows which faults a failover has met. */
#ifndef Q_BASE_MARK_ROWS_FAILOVER_H
#define Q_BASE_MARK_ROWS_FAILOVER_H

#define Q_MARK_FAILOVER_MAP(X)                                                                     \
    X(ZONE_DIES, "a zone loses power")                                                             \
    X(ZONE_CUT_OFF, "a zone is cut off, and runs on")                                              \
    X(ZONE_LOST_IN_REPAIR, "a zone is lost while a node is replaced or removed")                   \
    X(ZONE_LOST_IN_DRAIN, "a zone is lost while a node is drained")                                \
    X(ZONE_LOST_IN_RESHARD, "a zone is lost during a reshard")                                     \
    X(ZONE_LOST_IN_JOINT, "a zone is lost while a group has a joint configuration")                \
    X(ZONE_LOST_IN_TRANSACTION, "a zone is lost during a transaction that writes to two shards")   \
    X(SURVIVOR_RESTARTED, "a survivor of a lost zone restarts")                                    \
    X(SURVIVOR_EMPTIED, "a survivor of a lost zone restarts on an empty disk")                     \
    X(SURVIVOR_ROLLED_BACK, "a survivor of a lost zone restarts on an old copy of its disk")       \
    X(SURVIVOR_DAMAGED, "a survivor of a lost zone restarts on a damaged disk")                    \
    X(FAILOVER_HAS_MAJORITY, "a failover is refused in a cluster that has its majority")           \
    X(FAILOVER_AT_RISK, "a failover is refused because writes are at risk")                        \
    X(FAILOVER_INTERRUPTED, "a failover is interrupted after a survivor has obeyed an order")      \
    X(FAILOVER_RESUMED, "a failover is repeated after a survivor has recovered")                   \
    X(FAILOVER_CANCELLED, "an interrupted failover is cancelled")                                  \
    X(FAILOVER_POWER_LOST, "a survivor loses power while it stores an order or applies a plan")    \
    X(FAILOVER_LINK_HEALS, "the lost zone returns between a failover's first order and its plan")  \
    X(FAILOVER_LOSSLESS, "a failover claims that no acknowledged write is lost")                   \
    X(FAILOVER_FORCED, "a failover goes on although writes are at risk")                           \
    X(FAILOVER_OLD_NODE_REFUSES, "an old node fails a write that was sent after a failover")       \
    X(FAILBACK_REJOINS, "an old node meets the survivors, and restarts empty")                     \
    X(FAILBACK_RULE_RETURNS, "after a failover, --span-zones comes into force without a command")

#endif
