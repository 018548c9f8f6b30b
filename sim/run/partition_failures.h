/* Failures of nodes during an enumerated partition (partitions.h), and the check that a leader is
 * elected wherever Raft allows one. */
#ifndef Q_SIM_RUN_PARTITION_FAILURES_H
#define Q_SIM_RUN_PARTITION_FAILURES_H

#include "base/ids.h"

#include <stdbool.h>
#include <stdint.h>

struct link_map;
struct world;

/* The values of the option partition_failure. */
enum partition_failure {
    PARTITION_NO_FAILURE,
    PARTITION_LEADER_EXITS,
    PARTITION_LEADER_IS_SILENT,
    PARTITION_NODE_IS_DEAD,       /* A follower is down before the links are cut. */
    PARTITION_DEAD_NODE_AND_EXIT, /* The same, and then the leader exits. */
    /* The leader exits before the followers that it no longer reaches have timed out. */
    PARTITION_UNEQUAL_LOGS,
    PARTITION_FAILURE_COUNT,
};

/* Fails the nodes whose time has come. Call it when the links are cut, and periodically then. */
void partition_failures_step(struct world *world);
/* Takes the links of stopped and silent nodes out of `links`. */
void partition_failures_cut(const struct world *world, struct link_map *links);
/* Whether a leader has committed an entry of its term, and a majority follows it over `links`. */
bool partition_has_leader(const struct world *world, const struct link_map *links);
/* Whether some node is linked both ways to a majority whose logs are not ahead of its own. */
bool partition_allows_leader(const struct world *world, const struct link_map *links);

#endif
