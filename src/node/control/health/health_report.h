/* The body of PEER_HEALTH: the replicas that cannot acknowledge writes, as far as its sender knows.
 *
 *   sequence u64, then rows in ascending order of group and node:
 *   group u32, node u32, state u8, failure u8, attempts u32, seconds u32, seconds left u32,
 *   done u64, total u64
 *
 * The state's highest bit is `lacks_only_leader`.
 */
#ifndef Q_NODE_CONTROL_HEALTH_HEALTH_REPORT_H
#define Q_NODE_CONTROL_HEALTH_HEALTH_REPORT_H

#include "base/cursor.h"
#include "base/ids.h"

/* If two reports about a replica differ, the higher state is shown. */
enum replica_state {
    REPLICA_CURRENT = 0,
    REPLICA_WAITING = 1, /* It is starting, has no leader or source, or is no voter. */
    REPLICA_LOG = 2,     /* It catches up from the leader's log. Progress is in entries. */
    REPLICA_WRITES = 3,  /* It catches up from leaderless streams. Progress is in writes. */
    REPLICA_DISK_LOW = 4,
    REPLICA_TRANSFER = 5, /* It fetches a leaderless shard's state. Progress is in hash slots. */
    REPLICA_SNAPSHOT = 6, /* Progress is in bytes. */
    REPLICA_INSTALLING = 7,
    /* UNREPORTED and DOWN are never sent. */
    REPLICA_UNREPORTED,
    REPLICA_DOWN
};

/* The `failure` of a waiting replica whose log is cut (core/raft/cut_log.h). */
#define HEALTH_FAILURE_CUT_LOG UINT8_MAX
#define HEALTH_ROW_SIZE        38
#define HEALTH_SECONDS_UNKNOWN UINT32_MAX

struct replica_health {
    group_id group;
    node_id node;
    enum replica_state state;
    bool lacks_only_leader; /* It waits as a Raft voter that has all that it acknowledged. */
    uint8_t failure;   /* enum snapshot_failure, while a failed snapshot waits for a new attempt. */
    uint32_t attempts; /* Attempts to send a snapshot. */
    uint32_t seconds;  /* How long the replica has been running without being current. */
    uint32_t seconds_left;
    uint64_t done;
    uint64_t total; /* 0 = unknown; otherwise at least `done`. */
};

/* Orders two struct replica_health by group and node, for qsort and bsearch. */
int replica_health_compare(const void *left, const void *right);
void health_row_write(struct writer *w, const struct replica_health *row);
/* `out_rows` must have room for in.size / HEALTH_ROW_SIZE rows. Returns false on malformed
 * input. */
bool health_rows_read(struct bytes in, struct replica_health *out_rows);

#endif
