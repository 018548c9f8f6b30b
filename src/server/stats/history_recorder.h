/* Fills the node's history (front/stats/history.h) from the housekeeping timer.
 *
 * It reads only what the node and the front keep anyway, so a request does no work for it.
 */
#ifndef Q_SERVER_STATS_HISTORY_RECORDER_H
#define Q_SERVER_STATS_HISTORY_RECORDER_H

#include "base/ids.h"
#include "base/limits.h"

#include <stdbool.h>
#include <stddef.h>

struct server;

struct watched_member {
    node_id id;
    bool is_lost;
    bool was_missing; /* At the last tick. */
};

/* Starts zeroed. */
struct history_recorder {
    uint64_t roles_seen_ms; /* Role changes before this monotonic time are recorded. */
    size_t member_count;
    struct watched_member members[CLUSTER_NODES_MAX]; /* Members that have been up at some time. */
};

void history_recorder_tick(struct server *server);

#endif
